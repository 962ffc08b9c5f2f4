import {
  describeValue,
  InvalidArgumentError,
  suggestName,
} from '../../common/errors/invalid-argument.ts';

/** Selects a page of an object's keys. */
export type ListKeysOptions = {
  /** The maximum number of keys. */
  readonly limit: number;
  /** Lists only keys that sort after this one, such as the last key of the previous page. */
  readonly after?: string | undefined;
  /** Lists only keys that start with this text. */
  readonly prefix?: string | undefined;
};

/**
 * The key under which a draft exposes a `KeyIterator`. It is registered, because a machine can import
 * another copy of this package than the server.
 */
export const keysFrom = Symbol.for('gossip-raft.keysFrom');
/** Yields the keys from `start` on, in ascending order. */
export type KeyIterator = (start: string) => Iterable<string>;

const optionNames = ['limit', 'after', 'prefix'];

/**
 * Returns a page of an object's keys, sorted as strings: `'10'` precedes `'9'`. For an object in a
 * machine's state, it takes time in proportion to the page, whereas `Object.keys` visits every key.
 *
 * @example
 * for (const id of listKeys(state.sessions, { limit: 10 })) delete state.sessions[id];
 */
export function listKeys(object: object, options: ListKeysOptions): string[] {
  const problem = findProblem(object, options);
  if (problem !== undefined) throw new InvalidArgumentError(`listKeys: ${problem}`);
  const { limit, after, prefix = '' } = options;
  const start = after !== undefined && after >= prefix ? `${after}\0` : prefix;
  const iterate = (object as { readonly [keysFrom]?: KeyIterator })[keysFrom];
  const page: string[] = [];
  for (const key of iterate?.(start) ?? sortKeys(object, start)) {
    if (page.length === limit || !key.startsWith(prefix)) break;
    page.push(key);
  }
  return page;
}

const sortKeys = (object: object, start: string): string[] =>
  Object.keys(object)
    .filter(key => key >= start)
    .sort((a, b) => (a < b ? -1 : 1));

function findProblem(object: unknown, options: ListKeysOptions): string | undefined {
  if (typeof object !== 'object' || object === null || Array.isArray(object)) {
    return `the first argument is ${describeValue(object)}, expected an object`;
  }
  if (typeof options !== 'object' || options === null) {
    return `options is ${describeValue(options)}, expected an object such as { limit: 100 }`;
  }
  const unknown = Object.keys(options).find(name => !optionNames.includes(name));
  if (unknown !== undefined) {
    return `unknown option ${describeValue(unknown)}; ${suggestName(unknown, optionNames)}`;
  }
  if (!Number.isSafeInteger(options.limit) || options.limit < 0) {
    return `limit is ${describeValue(options.limit)}, expected an integer from 0`;
  }
  const name = (['after', 'prefix'] as const).find(
    name => options[name] !== undefined && typeof options[name] !== 'string',
  );
  return name && `${name} is ${describeValue(options[name])}, expected a string`;
}
