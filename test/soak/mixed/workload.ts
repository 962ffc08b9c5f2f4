import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client.ts';
import type { Recorder } from './recorder.ts';
import type { SoakCluster } from './soak-cluster.ts';

export type WorkloadContext = {
  readonly soak: SoakCluster;
  readonly client: Client;
  readonly recorder: Recorder;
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
