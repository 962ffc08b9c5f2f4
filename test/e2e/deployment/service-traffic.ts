import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client/client.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { serviceUrl } from './kubernetes-manual.ts';

const pauseMs = 200;
const stream = 'traffic';

/** An application with the SDK's default timeouts, whose only endpoint is the Service. */
export class ServiceTraffic {
  readonly #access: { ca: string; token: string };
  #writeCount = 0;

  constructor(access: { ca: string; token: string }) {
    this.#access = access;
  }

  /**
   * Holds a lock and keeps writing while `change` runs. Rejects if a call fails, the lock is lost or
   * a write is missing. Returns a summary.
   */
  async during(change: () => Promise<unknown>): Promise<string> {
    const [startMs, startCount] = [performance.now(), this.#writeCount];
    let slowestMs = 0;
    await this.#withClient(client =>
      client.lock('traffic', async lock => {
        let isChanging = true;
        const changing = change().finally(() => {
          isChanging = false;
        });
        const write = async (): Promise<void> => {
          while (isChanging) {
            await sleep(pauseMs);
            const sentMs = performance.now();
            await client.log.append([{ number: this.#writeCount++ }], { stream, fence: lock });
            slowestMs = Math.max(slowestMs, performance.now() - sentMs);
          }
        };
        for (const result of await Promise.allSettled([changing, write()]))
          if (result.status === 'rejected') throw result.reason;
      }),
    );
    await this.assertComplete();
    const seconds = Math.round((performance.now() - startMs) / 1000);
    return `${this.#writeCount - startCount} writes in ${seconds} s, the slowest in ${Math.round(slowestMs)} ms`;
  }

  /** Checks that the cluster has every write so far, once and in order. */
  assertComplete(): Promise<void> {
    return this.#withClient(async client => {
      const entries: unknown[] = [];
      for await (const { data } of client.log.scan({ stream })) entries.push(data);
      const expected = Array.from({ length: this.#writeCount }, (_, number) => ({ number }));
      assert.deepEqual(entries, expected);
    });
  }

  async #withClient(use: (client: Client) => Promise<unknown>): Promise<void> {
    const client = createClient({ endpoints: [serviceUrl], ...this.#access });
    await use(client).finally(() => client.close());
  }
}
