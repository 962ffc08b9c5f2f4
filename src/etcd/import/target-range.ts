import type { ClusterClient } from '../../client/cluster-client.ts';
import { isPermitted } from '../../client/write/import-writes.ts';
import { endOfKey } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Item } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import type { KeyBounds } from '../../machines/kv/reserved.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

const timeoutMs = 30_000;
const pageKeys = 10_000;
const linearizable = { consistency: 'quorum' } as const;

/** The range of our keys that an import fills. */
export class TargetRange {
  readonly #client: ClusterClient;
  readonly #bounds: KeyBounds;

  constructor(client: ClusterClient, bounds: KeyBounds) {
    this.#client = client;
    this.#bounds = bounds;
  }

  /** Returns the number of keys in the range, and the revision of the store. */
  async describe(): Promise<{ readonly count: number; readonly revision: number }> {
    const query = keyRange({ ...this.#bounds, limit: 1, countOnly: true });
    return (await this.#client.query('keys.range', query, linearizable, timeoutMs)).answer;
  }

  /** Returns why keys cannot be written with their revisions, if they cannot. Changes no key. */
  async findImportObstacle(): Promise<string | undefined> {
    if (await isPermitted(this.#client, { op: 'etcd.import', revision: 1, keys: [] }))
      return undefined;
    return 'this user lacks keys:write on all keys; grant it for the import';
  }

  /** Yields the current keys in ascending order, one page at a time. */
  async *scan(withValues: boolean): AsyncIterable<readonly Item[]> {
    const { end } = this.#bounds;
    for (let start: KeyBounds['start'] | undefined = this.#bounds.start; start !== undefined;) {
      const query = keyRange({ start, end, limit: pageKeys, withValues });
      const { answer } = await this.#client.query('keys.range', query, linearizable, timeoutMs);
      yield answer.items;
      start = answer.next;
    }
  }

  async clear(): Promise<void> {
    for await (const items of this.scan(false)) {
      const [first, last] = [items[0], items.at(-1)];
      if (first === undefined || last === undefined) continue;
      const bounds = { start: first.key, end: endOfKey(last.key) };
      await this.write([{ op: 'keys.delete', ...bounds, wantsPrevious: false }]);
    }
  }

  async write(success: readonly Operation[]): Promise<void> {
    const transaction = { compare: [], success, failure: [] };
    const { result } = await this.#client.transact(transaction, { timeoutMs });
    if (result.type === 'aborted')
      throw new StartupError(`the cluster rejected a write: ${result.reason}`);
  }
}
