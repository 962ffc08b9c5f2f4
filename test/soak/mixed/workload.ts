import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import type { JournalModel } from './journal-model.ts';
import type { Recorder } from './recorder.ts';
import type { SoakCluster } from './soak-cluster.ts';

export type WorkloadContext = {
  readonly soak: SoakCluster;
  readonly client: Client;
  /**
   * Uses only the standalone gateway. Its watches fill that gateway's replay buffers from the start,
   * which would otherwise look like a leak whenever `client` fails over to it.
   */
  readonly pinnedClient: Client;
  readonly recorder: Recorder;
  readonly journal: JournalModel;
  readonly signal: AbortSignal;
};
/** Runs until `signal` aborts, and checks every result against what it has written. */
export type Workload = (context: WorkloadContext) => Promise<void>;

export async function repeat(
  signal: AbortSignal,
  pauseMs: number,
  step: (round: number) => Promise<void>,
): Promise<void> {
  for (let round = 1; !signal.aborted; round += 1) {
    await step(round);
    await wait(pauseMs);
  }
}

export const padding = 'x'.repeat(500);

/** Checks the order of a stream's numbers. Returns a function that awaits a last number. */
export function followNumbers<Item>(
  name: string,
  stream: AsyncIterable<Item> & { close(): unknown },
  toNumber: (item: Item) => number,
  recorder: Recorder,
  order = { start: 0, mayFollow: (previous: number, next: number) => next === previous + 1 },
): (last: number) => Promise<void> {
  let seen = order.start;
  const reading = (async () => {
    for await (const item of stream) {
      recorder.check(
        order.mayFollow(seen, toNumber(item)),
        `${name} gave ${toNumber(item)} after ${seen}`,
      );
      recorder.count(name);
      seen = toNumber(item);
    }
  })().catch(error => recorder.check(false, `${name} ended: ${error}`));
  return async last => {
    await until(`${name} to reach ${last}`, () => seen === last).finally(() => stream.close());
    await reading;
  };
}
