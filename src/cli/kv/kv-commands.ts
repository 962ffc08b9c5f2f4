import { parseKey, parseStoredKey } from '../../client/kv/text-keys.ts';
import { hasControlCharacters } from '../../common/events/control-characters.ts';
import { parseInteger } from '../../common/parse-integer.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import type { ItemBody } from '../../sdk/client/transport/transport.ts';
import type { Api } from '../support/api.ts';
import { isBinary, quoteBytes, toValueField } from './escaped-bytes.ts';
import { type FlagKinds, type Flags, splitFlags, UsageError } from './kv-flags.ts';
import { isEmptyRange, type KeyRange, readKeys, type TextItem, toTextItem } from './read-keys.ts';
import { writeKeys } from './with-keys.ts';

/** The output of a command as text, and as the value that `--json` prints. */
export type KvResult = {
  readonly text: string;
  readonly body: object;
  /** Whether `text` is a stored value other than text, which a line feed would corrupt. */
  readonly isData?: boolean;
};

type KvCommand = {
  readonly usage: string;
  readonly help: string;
  run(api: Api, args: readonly string[]): Promise<KvResult>;
};

/** Defines a command whose flags and argument count are validated before it runs. */
function defineCommand<const Kinds extends FlagKinds>(fields: {
  readonly usage: string;
  readonly help: string;
  readonly argCount: { readonly min: number; readonly max: number };
  readonly flags: Kinds;
  run(api: Api, args: readonly string[], flags: Flags<Kinds>): Promise<KvResult>;
}): KvCommand {
  const { usage, help, argCount: count, flags: kinds } = fields;
  const run = (api: Api, rawArgs: readonly string[]): Promise<KvResult> => {
    // A command without flags takes its arguments verbatim, even if they start with `--`.
    const hasNoFlags = Object.keys(kinds).length === 0;
    const { words: args, flags } = hasNoFlags
      ? { words: rawArgs, flags: {} as Flags<Kinds> }
      : splitFlags(rawArgs, kinds);
    if (args.length < count.min || args.length > count.max) {
      throw new UsageError(`usage: ${usage}`);
    }
    return fields.run(api, args, flags);
  };
  return { usage, help, run };
}

const rangeFlags = { prefix: 'text', start: 'text', end: 'text' } as const;
type RangeFlags = Flags<typeof rangeFlags>;

/** Converts `--prefix`, or `--start` and `--end`, to a key range. */
function toKeyRange({ prefix, start, end }: RangeFlags): KeyRange {
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw new UsageError('--prefix cannot be combined with --start or --end');
  }
  for (const bound of [prefix, start, end]) if (bound) parseStoredKey(bound);
  return prefix === undefined ? { start, end } : { prefix };
}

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
    async run(api, [key = '', value = ''], { ttl, lease, prev = false }) {
      if (ttl !== undefined && lease !== undefined) {
        throw new UsageError('--ttl cannot be combined with --lease');
      }
      parseKey(key);
      const type = isBinary(value) ? 'application/octet-stream' : undefined;
      const put = { op: 'put', key, ...toValueField('value', value), type, ttl, lease, prev };
      const result = await writeKeys<{ readonly prev?: ItemBody | null }>(api, put);
      if (!prev) return { text: 'OK', body: { key } };
      return toValueResult(key, 'previous', result.prev ? toTextItem(result.prev) : undefined);
    },
  }),
  GET: defineCommand({
    usage: 'GET key [--revision NUMBER]',
    help: 'print the value of a key, or an empty line if the key does not exist',
    argCount: { min: 1, max: 1 },
    flags: { revision: 'number' },
    async run(api, [key = ''], { revision }) {
      // A bound is no longer than a key, and a key of the maximum length is a prefix of no other.
      const isLongest = parseStoredKey(key).length >= keyMaxBytes;
      const range = isLongest ? { prefix: key } : { start: key, end: `${key}\0` };
      const { items } = await readKeys(api, { ...range, limit: 1, revision });
      const found = items.find(item => item.key === key);
      return toValueResult(key, 'value', found);
    },
  }),
  DEL: defineCommand({
    usage: 'DEL key | DEL --prefix PREFIX | DEL --start KEY --end KEY',
    help: 'delete a key or a range and print the number of keys deleted',
    argCount: { min: 0, max: 1 },
    flags: rangeFlags,
    async run(api, [key], flags) {
      const range = toKeyRange(flags);
      if (key !== undefined) {
        if (Object.keys(flags).length > 0)
          throw new UsageError('DEL takes a key or a range, not both');
        parseStoredKey(key);
        return await deleteKeys(api, { key });
      }
      const hasBothBounds = range.start !== undefined && range.end !== undefined;
      if (!range.prefix && !hasBothBounds) {
        throw new UsageError('DEL needs a key, or --prefix, or both --start and --end');
      }
      return isEmptyRange(range) ? toNumberResult('deleted', 0) : await deleteKeys(api, range);
    },
  }),
  KEYS: defineCommand({
    usage: 'KEYS [prefix]',
    help: 'list the keys that start with a prefix (default: all keys)',
    argCount: { min: 0, max: 1 },
    flags: {},
    async run(api, [prefix = '']) {
      const { items } = await readKeys(api, { ...toKeyRange({ prefix }), keys_only: true });
      const names = items.map(({ key }) => key);
      return { text: names.map(formatKey).join('\n'), body: { keys: names } };
    },
  }),
  LIST: defineCommand({
    usage: 'LIST [--prefix PREFIX | --start KEY --end KEY] [flags]',
    help: 'list keys and values; see the flags below',
    argCount: { min: 0, max: 0 },
    flags: listFlags,
    run: (api, _, flags) => listKeyValues(api, flags),
  }),
  INCR: defineCommand({
    usage: 'INCR key [by]',
    help: 'increment an integer value (by 1 by default) and print the result',
    argCount: { min: 1, max: 2 },
    flags: {},
    async run(api, [key = '', amount = '1']) {
      const by = parseInteger(amount);
      if (by === undefined)
        throw new UsageError(
          `the INCR amount must be an integer within ±${Number.MAX_SAFE_INTEGER}`,
        );
      parseKey(key);
      const increment = { op: 'incr', key, by };
      const { value } = await writeKeys<{ readonly value: string }>(api, increment);
      return { text: value, body: { key, value } };
    },
  }),
  COMPACT: defineCommand({
    usage: 'COMPACT revision',
    help: 'discard history before a revision and print the oldest remaining revision',
    argCount: { min: 1, max: 1 },
    flags: {},
    async run(api, [text = '']) {
      const revision = parseInteger(text, 1);
      if (revision === undefined)
        throw new UsageError('the COMPACT revision must be a positive integer');
      const { oldest_revision: oldest } = await api.call('POST /v1/kv/compact', {
        body: { revision },
        expects: 'oldest_revision',
      });
      return toNumberResult('oldest_revision', oldest);
    },
  }),
};

async function deleteKeys(api: Api, selector: KeyRange | { key: string }): Promise<KvResult> {
  const operation = { op: 'delete', ...selector };
  const { deleted } = await writeKeys<{ readonly deleted: boolean | number }>(api, operation);
  return toNumberResult('deleted', Number(deleted));
}

const toValueResult = (key: string, field: string, item: TextItem | undefined): KvResult => ({
  text: item?.value ?? '',
  body: { key, ...toValueField(field, item?.value) },
  isData: item?.isText === false,
});

const toNumberResult = (field: string, value: number): KvResult => ({
  text: String(value),
  body: { [field]: value },
});

/** A key alone on its line needs quotes only if it contains control characters or is not UTF-8. */
const formatKey = (key: string): string =>
  hasControlCharacters(key) || isBinary(key) ? quoteBytes(key) : key;

/** Lists keys and values, quoted so that each line is valid input for `SET`. */
async function listKeyValues(api: Api, flags: Flags<typeof listFlags>): Promise<KvResult> {
  const isKeysOnly = flags['keys-only'] ?? false;
  const { items, count, isMore } = await readKeys(api, {
    ...toKeyRange(flags),
    revision: flags.revision,
    limit: flags.limit,
    keys_only: isKeysOnly,
    count_only: flags['count-only'],
    sort: flags.sort?.replace('-', '_'),
    order: flags.order,
    min_mod_revision: flags['min-mod-revision'],
    max_mod_revision: flags['max-mod-revision'],
    min_create_revision: flags['min-create-revision'],
    max_create_revision: flags['max-create-revision'],
  });
  if (flags['count-only']) return toNumberResult('count', count);
  if (isMore && items.length < (flags.limit ?? count)) {
    throw new UsageError('too many keys to sort in one response; pass a lower --limit');
  }
  const text = items
    .map(({ key, value }) =>
      isKeysOnly ? formatKey(key) : `${quoteBytes(key)} ${quoteBytes(value ?? '')}`,
    )
    .join('\n');
  const listedItems = items.map(({ key, value }) =>
    isKeysOnly ? { key } : { key, ...toValueField('value', value) },
  );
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
  api: Api,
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
  return await command.run(api, args);
}
