import type { KeySelector, TextKeys } from '../../client/kv/text-keys.ts';
import { hasControlCharacters } from '../../common/events/control-characters.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { msPerSecond } from '../../common/units.ts';
import { type FlagKinds, type Flags, splitFlags, UsageError } from './kv-flags.ts';

/** The methods of `TextKeys`, which `GatewayKeys` has too. */
export type Keys = Pick<TextKeys, keyof TextKeys>;

/** The output of a command as text, and as the value that `--json` prints. */
export type KvResult = { readonly text: string; readonly body: object };

type KvCommand = {
  readonly usage: string;
  readonly help: string;
  run(keys: Keys, args: readonly string[]): Promise<KvResult>;
};

/** Defines a command whose flags and argument count are validated before it runs. */
function defineCommand<const Kinds extends FlagKinds>(fields: {
  readonly usage: string;
  readonly help: string;
  readonly argCount: { readonly min: number; readonly max: number };
  readonly flags: Kinds;
  run(keys: Keys, args: readonly string[], flags: Flags<Kinds>): Promise<KvResult>;
}): KvCommand {
  const { usage, help, argCount: count, flags: kinds } = fields;
  const run = (keys: Keys, rawArgs: readonly string[]): Promise<KvResult> => {
    // A command without flags takes its arguments verbatim, even if they start with `--`.
    const hasNoFlags = Object.keys(kinds).length === 0;
    const { words: args, flags } = hasNoFlags
      ? { words: rawArgs, flags: {} as Flags<Kinds> }
      : splitFlags(rawArgs, kinds);
    if (args.length < count.min || args.length > count.max) {
      throw new UsageError(`usage: ${usage}`);
    }
    return fields.run(keys, args, flags);
  };
  return { usage, help, run };
}

const rangeFlags = { prefix: 'text', start: 'text', end: 'text' } as const;
type RangeFlags = Flags<typeof rangeFlags>;

/** Converts `--prefix`, or `--start` and `--end`, to a key range. */
function toKeyRange({ prefix, start, end }: RangeFlags): KeySelector {
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw new UsageError('--prefix cannot be combined with --start or --end');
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
  SET: defineCommand({
    usage: 'SET key value [--ttl SECONDS | --lease NUMBER] [--prev]',
    help: 'set the value of a key; --prev prints the previous value',
    argCount: { min: 2, max: 2 },
    flags: { ttl: 'seconds', lease: 'number', prev: 'boolean' },
    async run(keys, [key = '', value = ''], { ttl, lease, prev = false }) {
      if (ttl !== undefined && lease !== undefined) {
        throw new UsageError('--ttl cannot be combined with --lease');
      }
      const ttlMs = ttl === undefined ? undefined : Math.max(1, Math.round(msPerSecond * ttl));
      const previous = await keys.set(key, value, { ttlMs, lease, prev });
      if (!prev) return { text: 'OK', body: { key } };
      return { text: previous ?? '', body: { key, previous: previous ?? null } };
    },
  }),
  GET: defineCommand({
    usage: 'GET key [--revision NUMBER]',
    help: 'print the value of a key, or an empty line if the key does not exist',
    argCount: { min: 1, max: 1 },
    flags: { revision: 'number' },
    async run(keys, [key = ''], { revision }) {
      const value = await keys.get(key, { revision });
      return { text: value ?? '', body: { key, value: value ?? null } };
    },
  }),
  DEL: defineCommand({
    usage: 'DEL key | DEL --prefix PREFIX | DEL --start KEY --end KEY',
    help: 'delete a key or a range and print the number of keys deleted',
    argCount: { min: 0, max: 1 },
    flags: rangeFlags,
    async run(keys, [key], flags) {
      const range = toKeyRange(flags);
      if (key !== undefined) {
        if (Object.keys(flags).length > 0)
          throw new UsageError('DEL takes a key or a range, not both');
        return toNumberResult('deleted', (await keys.delete(key)) ? 1 : 0);
      }
      const hasBothBounds = range.start !== undefined && range.end !== undefined;
      if (!range.prefix && !hasBothBounds) {
        throw new UsageError('DEL needs a key, or --prefix, or both --start and --end');
      }
      return toNumberResult('deleted', await keys.deleteRange(range));
    },
  }),
  KEYS: defineCommand({
    usage: 'KEYS [prefix]',
    help: 'list the keys that start with a prefix (default: all keys)',
    argCount: { min: 0, max: 1 },
    flags: {},
    async run(keys, [prefix = '']) {
      const names = await keys.list(prefix);
      return { text: names.map(formatKey).join('\n'), body: { keys: names } };
    },
  }),
  LIST: defineCommand({
    usage: 'LIST [--prefix PREFIX | --start KEY --end KEY] [flags]',
    help: 'list keys and values; see the flags below',
    argCount: { min: 0, max: 0 },
    flags: listFlags,
    run: (keys, _, flags) => listKeyValues(keys, flags),
  }),
  INCR: defineCommand({
    usage: 'INCR key [by]',
    help: 'increment an integer value (by 1 by default) and print the result',
    argCount: { min: 1, max: 2 },
    flags: {},
    async run(keys, [key = '', amount = '1']) {
      if (!/^-?\d{1,15}$/.test(amount))
        throw new UsageError('the INCR amount must be an integer of at most 15 digits');
      const value = await keys.add(key, Number(amount));
      return { text: value, body: { key, value } };
    },
  }),
  COMPACT: defineCommand({
    usage: 'COMPACT revision',
    help: 'discard history before a revision and print the oldest remaining revision',
    argCount: { min: 1, max: 1 },
    flags: {},
    async run(keys, [revision = '']) {
      if (!/^[1-9]\d{0,14}$/.test(revision))
        throw new UsageError('the COMPACT revision must be a positive integer');
      return toNumberResult('oldest_revision', await keys.compact(Number(revision)));
    },
  }),
};

const toNumberResult = (field: string, value: number): KvResult => ({
  text: String(value),
  body: { [field]: value },
});

/** A key alone on its line needs quotes only if it contains control characters. */
const formatKey = (key: string): string => (hasControlCharacters(key) ? quoteToken(key) : key);

/** Lists keys and values, quoted so that each line is valid input for `SET`. */
async function listKeyValues(keys: Keys, flags: Flags<typeof listFlags>): Promise<KvResult> {
  const isKeysOnly = flags['keys-only'] ?? false;
  const { items, count, isMore } = await keys.read({
    ...toKeyRange(flags),
    ...(flags.prefix === undefined && { start: flags.start ?? '' }),
    revision: flags.revision ?? 0,
    limit: flags.limit,
    withValues: !isKeysOnly,
    countOnly: flags['count-only'] ?? false,
    sort: sortFields[flags.sort ?? 'key'],
    isDescending: flags.order === 'descend',
    modifiedFrom: flags['min-mod-revision'] ?? 0,
    modifiedThrough: flags['max-mod-revision'] ?? 0,
    createdFrom: flags['min-create-revision'] ?? 0,
    createdThrough: flags['max-create-revision'] ?? 0,
  });
  if (flags['count-only']) return toNumberResult('count', count);
  if (isMore && items.length < (flags.limit ?? count)) {
    throw new UsageError('too many keys to sort in one response; pass a lower --limit');
  }
  const text = items
    .map(({ key, value }) =>
      isKeysOnly ? formatKey(key) : `${quoteToken(key)} ${quoteToken(value ?? '')}`,
    )
    .join('\n');
  const listedItems = items.map(({ key, value }) => (isKeysOnly ? { key } : { key, value }));
  return { text, body: { items: listedItems, count } };
}

export const listKvCommands = () =>
  Object.entries(kvCommands).map(([name, { help }]) => ({ name, description: help }));

const formatUsages = (): string =>
  Object.values(kvCommands)
    .map(({ usage, help }) => `  ${usage}\n      ${help}`)
    .join('\n');

export const formatKvHelp = (): string =>
  [
    formatUsages(),
    `  flags of LIST: ${Object.keys(listFlags)
      .map(name => `--${name}`)
      .join(' ')}`,
    '  quote arguments that contain spaces: SET greeting "hello world"',
  ].join('\n');

/** Runs one kv command, given as its name and arguments, and returns the output. */
export async function runKvCommand(
  keys: Keys,
  [name = '', ...args]: readonly string[],
): Promise<KvResult> {
  if (name.toUpperCase() === 'HELP') {
    const text = formatKvHelp();
    return { text, body: { help: text } };
  }
  const command = kvCommands[name.toUpperCase()];
  if (command === undefined) {
    const commandNames = Object.keys(kvCommands).join(', ');
    throw new UsageError(`unknown command "${name}"; expected one of ${commandNames}, HELP`);
  }
  return await command.run(keys, args);
}
