import type { StreamFilter } from '../../../common/journal-filter.ts';
import { AbortScope, sleep } from '../../../common/platform/abort.ts';
import { followEntries, type TailPosition } from '../journal/journal-entries.ts';
import type { ClientSession } from '../transport/transport.ts';

/**
 * Wakes a consumer of a cluster up to 0.7.0 when its streams have new entries. If the tail fails, the
 * time limit still does.
 */
export class EntryWaiter {
  readonly #session: ClientSession;
  readonly #filter: StreamFilter;
  readonly #signal: AbortSignal;
  #tail: AbortScope | undefined;
  #wait: { readonly from: number; readonly scope: AbortScope } | undefined;
  #newestSeq = 0;

  constructor(session: ClientSession, { stream, prefix }: StreamFilter, signal: AbortSignal) {
    this.#session = session;
    this.#filter = { stream, prefix };
    this.#signal = signal;
  }

  /** Resolves once there is an entry at or after the position, or after `limitMs`. */
  async wait(position: TailPosition, limitMs: number): Promise<void> {
    const { from } = position;
    if (this.#tail?.signal.aborted !== false) {
      const tail = new AbortScope(this.#signal);
      this.#tail = tail;
      this.#newestSeq = 0;
      this.#follow({ ...position }, tail.signal).catch(() => tail.abort());
    }
    if (this.#newestSeq < from) {
      const scope = new AbortScope(this.#signal);
      this.#wait = { from, scope };
      await sleep(limitMs, scope.signal);
      scope.detach();
    }
    // After a restore, that entry may be gone, and must not end every later wait.
    this.#newestSeq = 0;
  }

  /** Closes the tail until the next wait. */
  stop(): void {
    this.#tail?.abort();
  }

  async #follow(position: TailPosition, signal: AbortSignal): Promise<void> {
    for await (const { changes, through } of followEntries(
      this.#session,
      { signal },
      this.#filter,
      position,
    )) {
      if (changes.length === 0) continue;
      this.#newestSeq = through;
      if (this.#wait !== undefined && through >= this.#wait.from) this.#wait.scope.abort();
    }
  }
}
