/* Splits a command line into arguments. No shell is involved, so nothing is expanded. */

export type SplitCommand = {
  readonly args: readonly string[];
  /** The shell operator at which the line was cut off, if any. */
  readonly cutAt?: string;
};

const posixArgumentPattern = /(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+/gs;
const quotedPartPattern = /\\(.)|"((?:[^"\\]|\\.)*)"|'([^']*)'/gs;

/**
 * Splits by POSIX quoting rules. Returns undefined for an unclosed quote. The `shlex` package is
 * not a substitute: it keeps the backslash of `\$` inside double quotes.
 */
export function splitLikePosix(line: string): SplitCommand | undefined {
  if (line.replaceAll(posixArgumentPattern, '').trim() !== '') return undefined;
  const args = (line.match(posixArgumentPattern) ?? []).map(argument =>
    argument.replaceAll(
      quotedPartPattern,
      (_, escapedChar?: string, doubleQuotedText?: string, singleQuotedText?: string) =>
        escapedChar ?? singleQuotedText ?? doubleQuotedText?.replaceAll(/\\(["\\$`])/g, '$1') ?? '',
    ),
  );
  return { args };
}

const composeTokenPattern =
  /\s*(?:((?:\$\([^()]*\)|`[^`]*`|[^\s"'\\;&|<>`]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+)|(\S))/gsy;
const unescapeAll = (text: string): string =>
  text.replaceAll(/\\(.)/gs, (_, letter: string) => ({ n: '\n', t: '\t' })[letter] ?? letter);

/**
 * Splits as Docker Compose does: a backslash escapes any character outside single quotes, and an
 * unquoted shell operator ends the command. Returns undefined for an unclosed quote.
 */
export function splitLikeCompose(line: string): SplitCommand | undefined {
  const args: string[] = [];
  for (const match of line.matchAll(composeTokenPattern)) {
    const [token, argument, other = ''] = match;
    if (argument === undefined) {
      if (!';&|<>'.includes(other)) return undefined;
      // The 2 of `2>&1` belongs to the operator.
      if (token === '>' && /^\d/.test(args.at(-1) ?? '')) args.pop();
      return { args, cutAt: other };
    }
    args.push(
      argument.replaceAll(
        quotedPartPattern,
        (part, _, doubleQuotedText?: string, singleQuotedText?: string) =>
          singleQuotedText ?? unescapeAll(doubleQuotedText ?? part),
      ),
    );
  }
  return { args };
}
