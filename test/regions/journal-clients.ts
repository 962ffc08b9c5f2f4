import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { callJson, type Send } from './http.ts';

type Page = { readonly entries: { seq: number; data: { id: number } }[]; readonly last: number };

/** Large enough for a page to be served by the nearest server. */
const padding = 'x'.repeat(2000);
const pageLength = 200;

/**
 * An appender and a reader at each gateway. A read must show every entry that an earlier append or
 * read has shown, and all clients must see the same entry under each sequence number.
 */
export class JournalClients {
  /** The successful reads at each gateway. */
  readonly readCounts: number[];
  readonly #idsBySeq = new Map<number, number>();
  readonly #loops: Promise<unknown>;
  #shownSeq = 0;
  #nextId = 0;
  #isStopped = false;

  constructor(gateways: readonly Send[]) {
    this.readCounts = gateways.map(() => 0);
    const repeat = async (step: () => Promise<void>): Promise<void> => {
      while (!this.#isStopped) await step().then(() => sleep(50));
    };
    this.#loops = Promise.all(
      gateways.flatMap((send, index) => [
        repeat(() => this.#append(send)),
        repeat(() => this.#read(send, index)),
      ]),
    );
    this.#loops.catch(() => undefined);
  }

  /** Rejects if a client has seen a violation. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loops;
  }

  async #append(send: Send): Promise<void> {
    const [id, shownSeq] = [++this.#nextId, this.#shownSeq];
    const call = callJson<{ last: number }>(send, 'POST', '/put_all', [{ id, padding }]);
    const reply = await call.catch(() => undefined);
    if (reply === undefined) return;
    assert.ok(reply.last > shownSeq, `an append got ${reply.last} after ${shownSeq} was shown`);
    this.#record(reply.last, id);
  }

  async #read(send: Send, index: number): Promise<void> {
    const shownSeq = this.#shownSeq;
    const consistency = Math.random() < 0.5 ? 'lease' : 'quorum';
    const path = `/v1/entries?order=descend&limit=${pageLength}&consistency=${consistency}`;
    const page = await callJson<Page>(send, 'GET', path).catch(() => undefined);
    if (page === undefined || page.last === 0) return;
    assert.ok(page.last >= shownSeq, `a read ends at ${page.last} after ${shownSeq} was shown`);
    assert.equal(page.entries.length, Math.min(pageLength, page.last));
    for (const [offset, { seq, data }] of page.entries.entries()) {
      assert.equal(seq, page.last - offset);
      this.#record(seq, data.id);
    }
    this.readCounts[index] = (this.readCounts[index] ?? 0) + 1;
  }

  #record(seq: number, id: number): void {
    assert.equal(this.#idsBySeq.get(seq) ?? id, id, `entry ${seq} has changed`);
    this.#idsBySeq.set(seq, id);
    this.#shownSeq = Math.max(this.#shownSeq, seq);
  }
}
