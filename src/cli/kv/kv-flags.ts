import { parseArgs } from 'node:util';
import { didYouMean } from '../../common/errors/did-you-mean.ts';
import { parseInteger } from '../../common/parse-integer.ts';

/** An invalid kv command line. The message describes the correct usage. */
export class UsageError extends Error {
  override readonly name = 'WrongUsage';
}

/** Value type of a flag. `number` is a positive integer; an array lists the allowed values. */
type FlagKind = 'boolean' | 'text' | 'number' | 'seconds' | readonly string[];
export type FlagKinds = Readonly<Record<string, FlagKind>>;
export type Flags<Kinds extends FlagKinds> = {
  readonly [Name in keyof Kinds]?: Kinds[Name] extends 'boolean'
    ? true
    : Kinds[Name] extends 'number' | 'seconds'
      ? number
      : Kinds[Name] extends readonly (infer Word)[]
        ? Word
        : string;
};

/**
 * Separates flags (`--limit 5` or `--limit=5`) from positional arguments. Everything after `--` is
 * positional. A flag's value may start with dashes.
 */
export function splitFlags<Kinds extends FlagKinds>(
  args: readonly string[],
  kinds: Kinds,
): { readonly words: readonly string[]; readonly flags: Flags<Kinds> } {
  const positionalArgs: string[] = [];
  const flags: Record<string, unknown> = {};
  for (const token of tokenize(args, kinds)) {
    if (token.kind === 'positional') positionalArgs.push(args[token.index] ?? '');
    if (token.kind !== 'option') continue;
    const { name } = token;
    const text = token.inlineValue === false ? args[token.index + 1] : token.value;
    const value = parseFlagValue(name, getFlagKind(name, kinds), text);
    if (flags[name] !== undefined) throw new UsageError(`--${name} is given more than once`);
    flags[name] = value;
  }
  return { words: positionalArgs, flags: flags as Flags<Kinds> };
}

/**
 * Classifies the arguments. Those that do not start with `--` are blanked, because `parseArgs`
 * would treat a value such as `-5` as a short flag. The caller reads them back by index.
 */
function tokenize(args: readonly string[], kinds: FlagKinds) {
  const options = Object.entries(kinds).map(
    ([name, kind]) => [name, { type: kind === 'boolean' ? 'boolean' : 'string' }] as const,
  );
  return parseArgs({
    args: args.map(arg => (arg.startsWith('--') ? arg : '')),
    options: Object.fromEntries(options),
    strict: false,
    tokens: true,
  }).tokens;
}

function getFlagKind(name: string, kinds: FlagKinds): FlagKind {
  const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
  if (kind !== undefined) return kind;
  const names = Object.keys(kinds);
  const allowedFlagsHint =
    names.length === 0 ? '' : `; expected one of ${names.map(flag => `--${flag}`).join(', ')}`;
  throw new UsageError(`unknown flag --${name}${allowedFlagsHint}${didYouMean(name, names)}`);
}

function parseFlagValue(name: string, kind: FlagKind, text: string | undefined) {
  if (kind === 'boolean') {
    if (text === undefined) return true;
    throw new UsageError(`--${name} takes no value`);
  }
  if (text === undefined) throw new UsageError(`the value of --${name} is missing`);
  if (kind === 'text') return text;
  if (kind === 'number') {
    const number = parseInteger(text, 1);
    if (number !== undefined) return number;
    throw new UsageError(`--${name} is "${text}", expected a positive integer`);
  }
  if (kind === 'seconds') {
    if (/^\d{1,10}(\.\d+)?$/.test(text) && Number(text) > 0) return Number(text);
    throw new UsageError(`--${name} is "${text}", expected a positive number of seconds`);
  }
  if (kind.includes(text)) return text;
  throw new UsageError(`--${name} is "${text}", expected one of ${kind.join(', ')}`);
}
