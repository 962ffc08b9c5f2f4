import type { KeyRangeChoice, TextKeys } from '../../client/kv/text-keys.ts';
import { hasControls } from '../../common/events/control-characters.ts';
import { quoted } from '../../common/tokenize.ts';
import { type FlagKinds, type Flags, splitFlags, WrongUsage } from './kv-flags.ts';

type KvCommand = {
  readonly usage: string;
  readonly help: string;
  run(keys: TextKeys, words: readonly string[]): Promise<string>;
};

const msPerSecond = 1000;

/** A command with its flags, which are looked for before it runs. */
function command<const Kinds extends FlagKinds>(fields: {
  readonly usage: string;
  readonly help: string;
  readonly words: { readonly min: number; readonly max: number };
  readonly flags: Kinds;
  run(keys: TextKeys, words: readonly string[], flags: Flags<Kinds>): Promise<string>;
}): KvCommand {
  const { usage, help, words: count, flags: kinds } = fields;
  const run = (keys: TextKeys, given: readonly string[]): Promise<string> => {
    // What takes no flags takes words as they are: a value may look like one.
    const isBare = Object.keys(kinds).length === 0;
    const { words, flags } = isBare
      ? { words: given, flags: {} as Flags<Kinds> }
      : splitFlags(given, kinds);
    if (words.length < count.min || words.length > count.max) {
      throw new WrongUsage(`usage: ${usage}`);
    }
    return fields.run(keys, words, flags);
  };
  return { usage, help, run };
}

const rangeFlags = { prefix: 'text', start: 'text', end: 'text' } as const;
type RangeFlags = Flags<typeof rangeFlags>;

/** What is meant by a prefix, or a start and an end; all keys only for those who say so. */
function choiceOf({ prefix, start, end }: RangeFlags): KeyRangeChoice {
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw new WrongUsage('--prefix is given beside --start or --end, which say the same');
  }
  return prefix === undefined ? { start, end } : { prefix };
}

const sortFields = {
  key: 'key',
  version: 'version',
  'create-revision': 'createRevision',
  'mod-revision': 'modRevision',
  value: 'value',
} as const;
const listFlags = {
  ...rangeFlags,
  revision: 'number',
  limit: 'number',
  'keys-only': 'boolean',
  'count-only': 'boolean',
  sort: ['key', 'version', 'create-revision', 'mod-revision', 'value'],
  order: ['ascend', 'descend'],
  'min-mod-revision': 'number',
  'max-mod-revision': 'number',
  'min-create-revision': 'number',
  'max-create-revision': 'number',
} as const satisfies FlagKinds;

const kvCommands: Readonly<Record<string, KvCommand>> = {
  SET: command({
    usage: 'SET key value [--ttl SECONDS | --lease NUMBER] [--prev]',
    help: 'puts a value under a key; with --prev tells what was there',
    words: { min: 2, max: 2 },
    flags: { ttl: 'seconds', lease: 'number', prev: 'boolean' },
    async run(keys, [key = '', value = ''], { ttl, lease, prev = false }) {
      if (ttl !== undefined && lease !== undefined) {
        throw new WrongUsage('--ttl is given beside --lease: a key hangs on one of them');
      }
      const ttlMs = ttl === undefined ? undefined : Math.max(1, Math.round(msPerSecond * ttl));
      const before = await keys.set(key, value, { ttlMs, lease, prev });
      return prev ? (before ?? '') : 'OK';
    },
  }),
  GET: command({
    usage: 'GET key [--revision NUMBER]',
    help: 'tells the value; nothing when there is none',
    words: { min: 1, max: 1 },
    flags: { revision: 'number' },
    run: async (keys, [key = ''], { revision }) => (await keys.get(key, { revision })) ?? '',
  }),
  DEL: command({
    usage: 'DEL key | DEL --prefix PREFIX | DEL --start KEY --end KEY',
    help: 'deletes a key, or a range of them; tells how many there were',
    words: { min: 0, max: 1 },
    flags: rangeFlags,
    async run(keys, [key], flags) {
      const range = choiceOf(flags);
      if (key !== undefined) {
        if (Object.keys(flags).length > 0) throw new WrongUsage('name a key or a range, not both');
        return (await keys.delete(key)) ? '1' : '0';
      }
      const isWhole = range.start !== undefined && range.end !== undefined;
      if (!range.prefix && !isWhole) {
        throw new WrongUsage('DEL needs a key, or --prefix, or both --start and --end');
      }
      return String(await keys.deleteRange(range));
    },
  }),
  KEYS: command({
    usage: 'KEYS [prefix]',
    help: 'lists the keys with a prefix, or all',
    words: { min: 0, max: 1 },
    flags: {},
    run: async (keys, [prefix = '']) => (await keys.list(prefix)).map(formatKey).join('\n'),
  }),
  LIST: command({
    usage: 'LIST [--prefix PREFIX | --start KEY --end KEY] [flags]',
    help: 'lists keys and values; see below',
    words: { min: 0, max: 0 },
    flags: listFlags,
    run: (keys, _, flags) => list(keys, flags),
  }),
  INCR: command({
    usage: 'INCR key [by]',
    help: 'adds to a whole number, and tells the sum',
    words: { min: 1, max: 2 },
    flags: {},
    async run(keys, [key = '', by = '1']) {
      if (!/^-?\d{1,15}$/.test(by)) throw new WrongUsage('INCR adds a whole number');
      return await keys.add(key, Number(by));
    },
  }),
  COMPACT: command({
    usage: 'COMPACT revision',
    help: 'forgets what only revisions before that one show; tells the oldest that is left',
    words: { min: 1, max: 1 },
    flags: {},
    async run(keys, [revision = '']) {
      if (!/^[1-9]\d{0,14}$/.test(revision)) throw new WrongUsage('COMPACT takes a revision');
      return String(await keys.compact(Number(revision)));
    },
  }),
};

/** A key alone on its line needs quotes only if it contains control characters. */
const formatKey = (key: string): string => (hasControls(key) ? quoted(key) : key);

/** Keys and values as `SET` takes them. */
async function list(keys: TextKeys, flags: Flags<typeof listFlags>): Promise<string> {
  const isBare = flags['keys-only'] ?? false;
  const { items, count, isMore } = await keys.read({
    ...choiceOf(flags),
    ...(flags.prefix === undefined && { start: flags.start ?? '' }),
    revision: flags.revision ?? 0,
    limit: flags.limit,
    withValues: !isBare,
    countOnly: flags['count-only'] ?? false,
    sort: sortFields[flags.sort ?? 'key'],
    isDescending: flags.order === 'descend',
    modifiedFrom: flags['min-mod-revision'] ?? 0,
    modifiedThrough: flags['max-mod-revision'] ?? 0,
    createdFrom: flags['min-create-revision'] ?? 0,
    createdThrough: flags['max-create-revision'] ?? 0,
  });
  if (flags['count-only']) return String(count);
  if (isMore && items.length < (flags.limit ?? count)) {
    throw new WrongUsage('there are more than can be sorted into one answer: lower the --limit');
  }
  return items
    .map(({ key, value }) => (isBare ? formatKey(key) : `${quoted(key)} ${quoted(value ?? '')}`))
    .join('\n');
}

const usages = (): string =>
  Object.values(kvCommands)
    .map(({ usage, help }) => `  ${usage}\n      ${help}`)
    .join('\n');

export const kvHelp = (): string =>
  [
    usages(),
    `  flags of LIST: ${Object.keys(listFlags)
      .map(name => `--${name}`)
      .join(' ')}`,
    '  quotes hold blanks: SET greeting "hello world"',
  ].join('\n');

/** Runs the command that the words make, and returns what it prints. */
export async function runKvCommand(
  keys: TextKeys,
  [name = '', ...words]: readonly string[],
): Promise<string> {
  if (name.toUpperCase() === 'HELP') return kvHelp();
  const named = kvCommands[name.toUpperCase()];
  if (named === undefined) {
    const known = Object.keys(kvCommands).join(', ');
    throw new WrongUsage(`there is no command "${name}", only ${known}; HELP explains them`);
  }
  return await named.run(keys, words);
}
