import { setTimeout as wait } from 'node:timers/promises';
import type { ServerStatus, System } from './systems.ts';

const writeDeadlineMs = 1000;
/** On shared cores, one of the first writes of new servers can take long enough to count as a gap. */
export const warmUpWrites = 400;
/** A higher rate saturates two cores, and the gaps then show the wait for CPU time. */
const writePauseMs = 100;
const sampleIntervalMs = 500;

export type StatusSample = { readonly atMs: number; readonly statuses: readonly ServerStatus[] };

/** Continuously writes to a system and samples the status of its servers. */
export class Observation {
  readonly acknowledgedAtMs: number[] = [];
  readonly acknowledgedByClient: number[][];
  readonly samples: StatusSample[] = [];
  readonly system: System;

  constructor(system: System) {
    this.system = system;
    this.acknowledgedByClient = system.ids.map(() => []);
    for (const client of system.ids.keys()) void this.#write(client);
    void this.#sample();
  }

  /** Writes in a loop until the process exits. */
  async #write(client: number): Promise<never> {
    for (;;) {
      const signal = AbortSignal.timeout(writeDeadlineMs);
      if (await this.system.put(client, signal)) {
        this.acknowledgedAtMs.push(performance.now());
        this.acknowledgedByClient[client]?.push(performance.now());
        if (this.acknowledgedAtMs.length < warmUpWrites) continue;
      }
      await wait(writePauseMs);
    }
  }

  async #sample(): Promise<never> {
    for (;;) {
      const statuses = await this.system.statuses().catch(() => []);
      this.samples.push({ atMs: performance.now(), statuses });
      await wait(sampleIntervalMs);
    }
  }
}
