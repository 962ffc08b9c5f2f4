import { z } from 'zod';

const argumentPattern = /(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+/gs;
const quotedPartPattern = /\\(.)|"((?:[^"\\]|\\.)*)"|'([^']*)'/gs;

/**
 * Splits a command line using shell quoting rules. Returns undefined for an unclosed quote.
 * The `shlex` package is not a substitute: it keeps the backslash of `\$` inside double quotes.
 */
function splitCommand(line: string): readonly string[] | undefined {
  if (line.replaceAll(argumentPattern, '').trim() !== '') return undefined;
  return (line.match(argumentPattern) ?? []).map(argument =>
    argument.replaceAll(
      quotedPartPattern,
      (_, escapedChar?: string, doubleQuotedText?: string, singleQuotedText?: string) =>
        escapedChar ?? singleQuotedText ?? doubleQuotedText?.replaceAll(/\\(["\\$`])/g, '$1') ?? '',
    ),
  );
}

const commandError = 'expected the program and its arguments, such as ["node", "server.js"]';
const argument = z.string({ error: 'expected a string' }).refine(text => !text.includes('\0'), {
  error: 'expected a string without NUL characters',
});

/** A program and its arguments, as a list or a single string. They are never passed to a shell. */
export const commandSchema = z
  .preprocess(
    value => (typeof value === 'string' ? (splitCommand(value) ?? value) : value),
    z
      .array(argument, { error: `${commandError}, or a string in which every quote is closed` })
      .max(10_000),
  )
  .refine(args => args[0] !== undefined && args[0] !== '', { error: commandError });
