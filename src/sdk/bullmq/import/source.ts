import pLimit from 'p-limit';
import { StartupError } from '../../../common/errors/startup-error.ts';
import type { Imported } from '../../../machines/bullmq/import-records.ts';
import { qualify, unqualify } from '../../../machines/bullmq/names.ts';
import type { JobRef } from '../../../machines/bullmq/state.ts';
import type { ChildStatus } from '../../../machines/jobs/bull/bull-links.ts';
import { type RedisConnection, toPairs } from './redis-connection.ts';
import { SourceQueue } from './source-queue.ts';

export type Selection = {
  /** BullMQ's key prefix. If undefined, all prefixes are selected. */
  readonly prefix: string | undefined;
  /** Names under `prefix`, or else names in the cluster. If empty, all queues are selected. */
  readonly queues: readonly string[];
  /** Leaves out completed and failed jobs, unless an unfinished flow needs them. */
  readonly skipsFinished: boolean;
};

/** A foreign queue has jobs, but not the keys of BullMQ. Its predecessor Bull writes such queues. */
export type OmittedQueue = { readonly name: string; readonly isForeign: boolean };
type FoundQueues = { readonly found: ReadonlySet<string>; readonly foreign: ReadonlySet<string> };

/** A parent's links of one status. */
export type ChildSet = {
  readonly parentId: string;
  readonly status: ChildStatus;
  readonly pages: AsyncIterable<readonly Imported<'link'>[]>;
};

/** Handles the data that no list of its queue names. Calls run concurrently. */
export type AttachmentVisitor = {
  readonly onChildren: (queue: SourceQueue, children: ChildSet) => Promise<void>;
  readonly onKey: (queue: SourceQueue, key: Imported<'key'>) => Promise<void>;
};

/** The collections of a parent's children, by the end of their keys. */
const childSets = new Map<string, ChildSetLayout>([
  ['dependencies', { status: 'unprocessed', type: 'set', command: 'SSCAN' }],
  ['processed', { status: 'processed', type: 'hash', command: 'HSCAN' }],
  ['failed', { status: 'ignored', type: 'hash', command: 'HSCAN' }],
  ['unsuccessful', { status: 'failed', type: 'zset', command: 'ZSCAN' }],
]);
type ChildSetLayout = {
  readonly status: ChildStatus;
  readonly type: string;
  readonly command: 'HSCAN' | 'SSCAN' | 'ZSCAN';
};

export const foreignAdvice =
  'not written by BullMQ, but probably by Bull; keep its workers on Redis until it is empty';

const linksPerPage = 100;
const concurrentVisitsMax = 64;
const namedQueuesMax = 10;

/** The BullMQ queues of one Redis database. */
export class RedisSource {
  readonly #redis: RedisConnection;
  /** The qualified names of all queues, also of those that are not selected. */
  readonly #qualifiedNames: ReadonlySet<string>;
  /** The selected queues, by their names in the cluster. */
  readonly queues: ReadonlyMap<string, SourceQueue>;
  /** The queues that stay in Redis. */
  readonly omitted: readonly OmittedQueue[];

  private constructor(
    redis: RedisConnection,
    { found, foreign }: FoundQueues,
    selection: Selection,
  ) {
    this.#redis = redis;
    this.#qualifiedNames = found;
    const selected = select(sort(found), sort(foreign), selection);
    this.queues = new Map(
      selected.map(name => [
        unqualify(name),
        new SourceQueue(redis, name, selection.skipsFinished),
      ]),
    );
    this.omitted = [...sort(foreign), ...sort(found)]
      .map(name => ({ name: unqualify(name), isForeign: foreign.has(name) }))
      .filter(({ name }) => !this.queues.has(name));
  }

  static async open(redis: RedisConnection, selection: Selection): Promise<RedisSource> {
    await redis.open();
    return new RedisSource(redis, await findQueues(redis), selection);
  }

  async hasJob({ queue, id }: JobRef): Promise<boolean> {
    return (await this.#redis.read('EXISTS', `${qualify(queue)}:${id}`)) === 1;
  }

  /** Visits the deduplication keys and the parents' children, in one scan of all keys. */
  async visitAttachments(visitor: AttachmentVisitor): Promise<void> {
    for await (const keys of this.#redis.scanKeys('*'))
      await pLimit(concurrentVisitsMax).map(keys, key => this.#visit(key, visitor));
  }

  async #visit(key: string, { onChildren, onKey }: AttachmentVisitor): Promise<void> {
    const { queue: name, id: rest } = this.#parseKey(key);
    const queue = this.queues.get(name);
    const end = rest.lastIndexOf(':');
    const layout = end > 0 ? childSets.get(rest.slice(end + 1)) : undefined;
    if (queue === undefined || (layout === undefined && !rest.startsWith('de:'))) return;
    const type = await this.#redis.read('TYPE', key);
    if (type === 'string' && rest.startsWith('de:')) {
      const record = await queue.readKey(rest.slice('de:'.length));
      if (record !== undefined) await onKey(queue, record);
      return;
    }
    const parentId = rest.slice(0, end);
    if (layout?.type !== type || !(await this.hasJob({ queue: name, id: parentId }))) return;
    if (await queue.isSkipped(parentId)) return;
    const pages = this.#readLinks(key, parentId, layout);
    await onChildren(queue, { parentId, status: layout.status, pages });
  }

  async *#readLinks(
    key: string,
    parentId: string,
    { command, status }: ChildSetLayout,
  ): ChildSet['pages'] {
    for await (const items of this.#redis.scanItems(command, key, linksPerPage)) {
      const pairs = command === 'SSCAN' ? items.map(item => [item, ''] as const) : toPairs(items);
      yield pairs.map(([childKey, value]) => ({
        type: 'link',
        parentId,
        child: this.#parseKey(childKey),
        status,
        value: command === 'HSCAN' ? value : undefined,
      }));
    }
  }

  /** Splits a key after its queue. Both a prefix and a job ID can contain colons. */
  #parseKey(key: string): JobRef {
    const last = key.lastIndexOf(':');
    let end = last;
    while (end > 0 && !this.#qualifiedNames.has(key.slice(0, end)))
      end = key.lastIndexOf(':', end - 1);
    if (end <= 0) return { queue: unqualify(key.slice(0, last)), id: key.slice(last + 1) };
    return { queue: unqualify(key.slice(0, end)), id: key.slice(end + 1) };
  }
}

/** A `Queue` writes its metadata at once. A queue that only flows have used may have none. */
async function findQueues(redis: RedisConnection): Promise<FoundQueues> {
  const signs = {
    meta: async (name: string) =>
      (await redis.read('TYPE', `${name}:meta`)) === 'hash' &&
      (await redis.read('HEXISTS', `${name}:meta`, 'opts.maxLenEvents')) === 1,
    id: async (name: string) => (await redis.read('TYPE', `${name}:events`)) === 'stream',
  };
  const [found, foreign] = [new Set<string>(), new Set<string>()];
  for (const [suffix, isQueue] of Object.entries(signs)) {
    for await (const keys of redis.scanKeys(`*:?*:${suffix}`)) {
      const names = keys.map(key => key.slice(0, -suffix.length - 1));
      await Promise.all(names.map(async name => (await isQueue(name)) && found.add(name)));
      const others = suffix === 'id' ? names.filter(name => !found.has(name)) : [];
      await Promise.all(
        others.map(async name => (await hasJobLists(redis, name)) && foreign.add(name)),
      );
    }
  }
  return { found, foreign };
}

async function hasJobLists(redis: RedisConnection, name: string): Promise<boolean> {
  const lists = ['wait', 'paused', 'active', 'delayed', 'completed', 'failed'];
  const types = await Promise.all(lists.map(list => redis.read('TYPE', `${name}:${list}`)));
  return types.some(type => type === 'list' || type === 'zset');
}

const sort = (names: ReadonlySet<string>): string[] => [...names].sort((a, b) => (a < b ? -1 : 1));
const formatNames = (names: readonly string[]): string =>
  names
    .slice(0, namedQueuesMax)
    .map(name => JSON.stringify(unqualify(name)))
    .join(', ');

function select(
  found: readonly string[],
  foreign: readonly string[],
  { prefix, queues }: Selection,
): readonly string[] {
  const wanted = queues.map(name => (prefix === undefined ? qualify(name) : `${prefix}:${name}`));
  const hasPrefix = (name: string): boolean =>
    prefix === undefined || name.slice(0, name.lastIndexOf(':')) === prefix;
  const selected = wanted.length > 0 ? wanted : found.filter(hasPrefix);
  const unknown = wanted.find(name => !found.includes(name));
  if (selected.length > 0 && unknown === undefined) return selected;
  const refused = foreign.filter(name =>
    unknown === undefined ? hasPrefix(name) : name === unknown,
  );
  if (refused.length > 0)
    throw new StartupError(`cannot import ${formatNames(refused)}: ${foreignAdvice}`);
  if (found.length === 0)
    throw new StartupError("Redis has no BullMQ queue; check the URL's port and database");
  const subject =
    unknown === undefined
      ? `with the prefix ${JSON.stringify(prefix)}`
      : JSON.stringify(unqualify(unknown));
  throw new StartupError(`Redis has no queue ${subject}; its queues include ${formatNames(found)}`);
}
