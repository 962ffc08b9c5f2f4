import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read, ReadOptions } from '../../client/read/query.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { SavedTable } from './saved-table.ts';

type TableName = 'services.routes' | 'services.networks';

export type Table<Name extends TableName> = {
  readonly name: Name;
  readonly input: QueryFields<Name>;
  /** Whether to wait for a leader before the first read. A restarted server's state can be old. */
  readonly startsCurrent: boolean;
  /** The last table of the previous agent is used until there is a leader. */
  readonly saved: SavedTable<QueryResult<Name>>;
  readonly apply: (table: QueryResult<Name>) => void;
};

const pollIntervalMs = 500;
/** Delay before querying again if the local server has not applied the latest change yet. */
const laggingRetryDelayMs = 10;
const localTimeoutMs = 500;
const fallbackTimeoutMs = 2000;
/** How long to bypass the local server after a failed query. */
const localBackoffMs = 5000;

/** Follows a replicated routing table. The tables that it applies never go back in time. */
export class TableFollower<Name extends TableName> {
  readonly #client: ClusterClient;
  readonly #nodeName: string;
  readonly #table: Table<Name>;
  #isPolling = false;
  #isClosed = false;
  #hasTable = false;
  /** The latest routing table version (a count of changes) announced through `wake`. */
  #announcedVersion = 0;
  #appliedVersion = -1;
  #highestSeenIndex = 0;
  #retryLocalAtMs = 0;
  readonly #timer: NodeJS.Timeout;

  constructor(client: ClusterClient, node: string, table: Table<Name>) {
    this.#client = client;
    this.#nodeName = node;
    this.#table = table;
    this.#timer = setInterval(() => this.#poll(), pollIntervalMs);
  }

  /** Reloads the routing table until its version (a count of changes) reaches `changes`. */
  wake(changes: number): void {
    this.#announcedVersion = Math.max(this.#announcedVersion, changes);
    this.#poll();
  }

  /** Whether a table has been applied. */
  get hasTable(): boolean {
    return this.#hasTable;
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
  }

  #poll(): void {
    if (this.#isPolling || this.#isClosed) return;
    this.#isPolling = true;
    this.#refresh()
      .then(() => {
        if (this.#appliedVersion < this.#announcedVersion)
          setTimeout(() => this.#poll(), laggingRetryDelayMs);
      })
      // The next interval tries again.
      .catch(() => undefined)
      .finally(() => {
        this.#isPolling = false;
      });
  }

  async #refresh(): Promise<void> {
    const { startsCurrent, saved } = this.#table;
    if ((startsCurrent || saved.inherited !== undefined) && this.#highestSeenIndex === 0) {
      if (saved.inherited !== undefined) this.#apply(saved.inherited);
      const options = { consistency: 'lease' } as const;
      const { view } = await this.#client.query('services.routes', {}, options, fallbackTimeoutMs);
      this.#highestSeenIndex = view.appliedIndex;
    }
    const { answer, view } = await this.#query();
    if (this.#isClosed) return;
    this.#highestSeenIndex = Math.max(this.#highestSeenIndex, view.appliedIndex);
    this.#appliedVersion = (answer as QueryResult<TableName>).changes;
    saved.save(answer);
    this.#apply(answer);
  }

  #apply(table: QueryResult<Name>): void {
    this.#table.apply(table);
    this.#hasTable = true;
  }

  /** Queries the local server, or any other if it is down, so that the proxy keeps working. */
  async #query(): Promise<Read<Name>> {
    const { name, input } = this.#table;
    const options: ReadOptions = { consistency: 'local', minIndex: this.#highestSeenIndex };
    if (performance.now() >= this.#retryLocalAtMs) {
      try {
        const localOptions = { ...options, server: this.#nodeName };
        return await this.#client.query(name, input, localOptions, localTimeoutMs);
      } catch {
        this.#retryLocalAtMs = performance.now() + localBackoffMs;
      }
    }
    return this.#client.query(name, input, options, fallbackTimeoutMs);
  }
}
