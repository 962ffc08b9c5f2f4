import type { Said } from '../../api/jobs/settle-request.ts';
import { jobsPerClaimMax } from '../../machines/jobs/worker-operations.ts';
import type { JobDoor, Settled } from './backend.ts';

type Saying = {
  readonly said: Said;
  readonly resolve: (answer: Settled) => void;
  readonly reject: (error: unknown) => void;
};

/** Batches the settle requests of one event-loop iteration into one backend call. */
export class WordsTogether {
  readonly #door: JobDoor;
  #sayings: Saying[] = [];

  constructor(door: JobDoor) {
    this.#door = door;
  }

  /** Queues a request and resolves with its result. Rejects if the backend call fails. */
  say(said: Said): Promise<Settled> {
    return new Promise((resolve, reject) => {
      this.#sayings.push({ said, resolve, reject });
      if (this.#sayings.length === 1) setImmediate(() => this.#send());
    });
  }

  #send(): void {
    const all = this.#sayings;
    this.#sayings = [];
    for (let from = 0; from < all.length; from += jobsPerClaimMax) {
      this.#sendSome(all.slice(from, from + jobsPerClaimMax)).catch(() => undefined);
    }
  }

  async #sendSome(sayings: readonly Saying[]): Promise<void> {
    try {
      const answers = await this.#door.settle(sayings.map(({ said }) => said));
      for (const [at, { resolve }] of sayings.entries()) resolve(answers[at] as Settled);
    } catch (error) {
      // Retry individually, so that one invalid request does not fail the others.
      if (sayings.length === 1) sayings[0]?.reject(error);
      else await Promise.all(sayings.map(saying => this.#sendSome([saying])));
    }
  }
}
