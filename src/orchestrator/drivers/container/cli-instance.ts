import { setTimeout as wait } from 'node:timers/promises';
import {
  type ExecSpec,
  type ExitResult,
  type RunId,
  type RunningCommand,
  type RunningInstance,
  waitForever,
} from '../../spec/driver.ts';
import { spawnCommand } from '../spawn-command.ts';

const pollIntervalMs = 2000;

/** The result of polling an instance: how it exited, or its current health. */
export type PollResult = { readonly end: ExitResult } | { readonly problem: string | undefined };

export type InstanceCommands = {
  readonly poll: () => Promise<PollResult>;
  readonly stop: () => Promise<unknown>;
  readonly kill: () => Promise<unknown>;
  /** Returns the command line that runs a command in a service's container. */
  readonly toExecCommand: (spec: ExecSpec) => readonly string[];
  /** Removes the instance's remaining resources. */
  readonly remove: () => Promise<unknown>;
  /** Stops copying the instance's output. */
  readonly release?: () => void;
};

/**
 * An instance that is controlled and polled through a CLI, such as `docker compose` or `kubectl`.
 */
export class CliInstance implements RunId, RunningInstance {
  readonly instance: string;
  readonly epoch: number;
  readonly addresses: RunningInstance['addresses'];
  readonly ended: Promise<ExitResult>;
  readonly #commands: InstanceCommands;
  #healthProblem: string | undefined;
  #hasExited = false;
  #isReleased = false;

  constructor(
    { instance, epoch }: RunId,
    addresses: RunningInstance['addresses'],
    commands: InstanceCommands,
  ) {
    this.instance = instance;
    this.epoch = epoch;
    this.addresses = addresses;
    this.#commands = commands;
    this.ended = this.#waitForExit();
  }

  async check(): Promise<string | undefined> {
    return this.#healthProblem;
  }

  async exec(spec: ExecSpec): Promise<RunningCommand> {
    return spawnCommand(this.#commands.toExecCommand(spec));
  }

  stop(): void {
    this.#commands.stop().catch(() => this.kill());
  }

  kill(): void {
    this.#kill().catch(() => undefined);
  }

  release(): void {
    this.#isReleased = true;
    this.#commands.release?.();
  }

  async #kill(): Promise<void> {
    while (!this.#hasExited && !this.#isReleased) {
      await this.#commands.kill().catch(() => undefined);
      await Promise.race([this.ended, wait(pollIntervalMs)]);
    }
  }

  async #waitForExit(): Promise<ExitResult> {
    for (;;) {
      if (this.#isReleased) return waitForever();
      // A failed status command does not mean that the instance has exited.
      const result = await this.#commands.poll().catch(() => undefined);
      if (result !== undefined && 'end' in result) {
        this.#hasExited = true;
        await this.#commands.remove().catch(() => undefined);
        return result.end;
      }
      if (result !== undefined) this.#healthProblem = result.problem;
      await wait(pollIntervalMs);
    }
  }
}
