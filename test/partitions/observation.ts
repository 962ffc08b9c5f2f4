import { setTimeout as wait } from 'node:timers/promises';
import type { System, Word } from './systems.ts';

const writeDeadlineMs = 1000;
const writePauseMs = 25;
const lookEveryMs = 100;

export type Look = { readonly atMs: number; readonly words: readonly Word[] };

/** Writes to a system all the time, and looks at its servers. */
export class Observation {
  readonly acknowledgedAtMs: number[] = [];
  readonly looks: Look[] = [];
  readonly #system: System;

  constructor(system: System) {
    this.#system = system;
    // As many as servers: where clients choose one, each of them is somebody's first choice.
    for (const client of system.ids.keys()) void this.#write(client);
    void this.#look();
  }

  /** It goes on for as long as the machine on which it runs. */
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
