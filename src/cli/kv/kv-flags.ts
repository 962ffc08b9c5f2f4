import { suggestion } from '../../common/errors/did-you-mean.ts';

/** A line that is no command; the message tells how it should look. */
export class WrongUsage extends Error {
  override readonly name = 'WrongUsage';
}

/** What stands behind a flag: nothing, a text, a whole number from 1, seconds, or one of these. */
type FlagKind = 'nothing' | 'text' | 'number' | 'seconds' | readonly string[];
export type FlagKinds = Readonly<Record<string, FlagKind>>;
export type Flags<Kinds extends FlagKinds> = {
  readonly [Name in keyof Kinds]?: Kinds[Name] extends 'nothing'
    ? true
    : Kinds[Name] extends 'number' | 'seconds'
      ? number
      : Kinds[Name] extends readonly (infer Word)[]
        ? Word
        : string;
};

/**
 * The words of a command without its flags, and these: `--limit 5` or `--limit=5`. Behind `--`
 * nothing is a flag; a value may begin with two dashes, too.
 */
export function splitFlags<Kinds extends FlagKinds>(
  given: readonly string[],
  kinds: Kinds,
): { readonly words: readonly string[]; readonly flags: Flags<Kinds> } {
  const words: string[] = [];
  const flags: Record<string, unknown> = {};
  const rest = [...given];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === '--') words.push(...rest.splice(0));
    else if (word.startsWith('--')) {
      const [name, value] = readFlag(word.slice(2), kinds, rest);
      if (flags[name] !== undefined) throw new WrongUsage(`--${name} is given more than once`);
      flags[name] = value;
    } else words.push(word);
  }
  return { words, flags: flags as Flags<Kinds> };
}

/** Its value stands in the word, behind `=`, or is the next one. */
function readFlag(word: string, kinds: FlagKinds, rest: string[]): readonly [string, unknown] {
  const [, name = '', inWord] = /^([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  const kind = kindOf(name, kinds);
  if (kind !== 'nothing') return [name, valueFor(name, kind, inWord ?? rest.shift())];
  if (inWord !== undefined) throw new WrongUsage(`--${name} takes no value`);
  return [name, true];
}

function kindOf(name: string, kinds: FlagKinds): FlagKind {
  const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
  if (kind !== undefined) return kind;
  const names = Object.keys(kinds);
  const known = names.length === 0 ? '' : `, only ${names.map(one => `--${one}`).join(', ')}`;
  throw new WrongUsage(`there is no --${name} here${known}${suggestion(name, names)}`);
}

function valueFor(name: string, kind: Exclude<FlagKind, 'nothing'>, text: string | undefined) {
  if (text === undefined) throw new WrongUsage(`the value of --${name} is missing`);
  if (kind === 'text') return text;
  if (kind === 'number') {
    if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
    throw new WrongUsage(`--${name} is "${text}", expected a whole number from 1`);
  }
  if (kind === 'seconds') {
    if (/^\d{1,10}(\.\d+)?$/.test(text) && Number(text) > 0) return Number(text);
    throw new WrongUsage(`--${name} is "${text}", expected seconds above 0`);
  }
  if (kind.includes(text)) return text;
  throw new WrongUsage(`--${name} is "${text}", expected one of ${kind.join(', ')}`);
}
