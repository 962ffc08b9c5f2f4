import { setTimeout as wait } from 'node:timers/promises';
import type { System, Word } from './systems.ts';

const writeDeadlineMs = 1000;
const writePauseMs = 25;
const lookEveryMs = 100;

export type Look = { readonly atMs: number; readonly words: readonly Word[] };

/** Continuously writes to a system and samples the status of its servers. */
export class Observation {
  readonly acknowledgedAtMs: number[] = [];
  readonly looks: Look[] = [];
  readonly #system: System;

  constructor(system: System) {
    this.#system = system;
    // Start one client per server, so that every etcd server initially has a client.
    for (const client of system.ids.keys()) void this.#write(client);
    void this.#look();
  }

  /** Writes in a loop until the process exits. */
  async #write(client: number): Promise<never> {
    for (;;) {
      const signal = AbortSignal.timeout(writeDeadlineMs);
      if (await this.#system.put(client, signal)) this.acknowledgedAtMs.push(performance.now());
      await wait(writePauseMs);
    }
  }

  async #look(): Promise<never> {
    for (;;) {
      const words = await this.#system.words().catch(() => []);
      this.looks.push({ atMs: performance.now(), words });
      await wait(lookEveryMs);
    }
  }
}
