import { setTimeout as wait } from 'node:timers/promises';
import type { End, Running, Start } from '../../spec/driver.ts';

const lookEveryMs = 2000;

/** The result of polling an instance: how it exited, or its current health. */
export type Sight = { readonly end: End } | { readonly problem: string | undefined };

export type Commands = {
  readonly look: () => Promise<Sight>;
  readonly stop: () => Promise<unknown>;
  readonly kill: () => Promise<unknown>;
  /** Removes the instance's remaining resources. */
  readonly remove: () => Promise<unknown>;
};

/**
 * An instance that is controlled and polled through a CLI, such as `docker compose` or `kubectl`.
 */
export class CommandedInstance implements Start, Running {
  readonly instance: string;
  readonly epoch: number;
  readonly addresses: Running['addresses'];
  readonly ended: Promise<End>;
  readonly #commands: Commands;
  #problem: string | undefined;
  #isOver = false;

  constructor({ instance, epoch }: Start, addresses: Running['addresses'], commands: Commands) {
    this.instance = instance;
    this.epoch = epoch;
    this.addresses = addresses;
    this.#commands = commands;
    this.ended = this.#untilEnded();
  }

  async check(): Promise<string | undefined> {
    return this.#problem;
  }

  stop(): void {
    this.#commands.stop().catch(() => this.kill());
  }

  kill(): void {
    this.#kill().catch(() => undefined);
  }

  async #kill(): Promise<void> {
    while (!this.#isOver) {
      await this.#commands.kill().catch(() => undefined);
      await Promise.race([this.ended, wait(lookEveryMs)]);
    }
  }

  async #untilEnded(): Promise<End> {
    for (;;) {
      // A failed status command does not mean that the instance has exited.
      const sight = await this.#commands.look().catch(() => undefined);
      if (sight !== undefined && 'end' in sight) {
        this.#isOver = true;
        await this.#commands.remove().catch(() => undefined);
        return sight.end;
      }
      if (sight !== undefined) this.#problem = sight.problem;
      await wait(lookEveryMs);
    }
  }
}
