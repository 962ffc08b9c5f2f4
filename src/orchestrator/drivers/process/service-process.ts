import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import type { End } from '../../spec/driver.ts';
import { ServiceHealth, usualHealth } from '../service-health.ts';
import { memoryMibOf } from './group-memory.ts';
import {
  isAlive,
  type ProcessRecord,
  removeRecord,
  signalGroup,
  straysOf,
} from './process-record.ts';
import { sendSignal } from './process-table.ts';
import { runInGroup } from './run-in-group.ts';

export type Exit = [code: number | null, signal: NodeJS.Signals | null];

const pollMs = 100;
/**
 * Fraction of time spent measuring memory, which is slow for processes with large shared buffers.
 */
const countingShare = 0.1;
const now = (): number => performance.now();

/** Monitors the process of one service, whether spawned by this agent or adopted. */
export class ServiceProcess {
  readonly record: ProcessRecord;
  /** Resolves once the process and all its descendants have exited. */
  readonly ended: Promise<End>;
  readonly #health: ServiceHealth;
  #isOver = false;
  /** The exit message, if the process was killed for exceeding its memory limit. */
  #excess: string | undefined;

  /** `exited` is absent for an adopted process, whose exit status cannot be known. */
  constructor(record: ProcessRecord, folder: string, exited?: Promise<Exit>) {
    this.record = record;
    const { health, addresses } = record;
    this.#health =
      health === undefined
        ? usualHealth(addresses[0]?.address, 0, now)
        : new ServiceHealth(health, () => runCheck(record), now);
    this.ended = this.#untilEnded(folder, exited);
    this.#watchMemory().catch(() => undefined);
  }

  stop(): void {
    const { stopSignal, stopGraceMs } = this.record;
    this.#signal(stopSignal as NodeJS.Signals);
    setTimeout(() => this.kill(), stopGraceMs).unref();
  }

  kill(): void {
    this.#signal('SIGKILL');
  }

  #signal(signal: NodeJS.Signals): void {
    try {
      signalGroup(this.record, signal);
    } catch {
      // /proc is unreadable, so PID reuse cannot be ruled out. Retry later.
      setTimeout(() => this.#signal(signal), pollMs).unref();
    }
  }

  /** Returns '' if healthy, undefined if not yet known, or else the reason for the failure. */
  check(): Promise<string | undefined> {
    return this.#health.check();
  }

  async #untilEnded(folder: string, exited: Promise<Exit> | undefined): Promise<End> {
    // An adopted process emits no exit event, so poll for its exit.
    if (exited === undefined) await untilNot(() => isAlive(this.record));
    const [code, by] = (await exited) ?? [null, null];
    this.#isOver = true;
    // Report the exit, which allows a replacement to start, only after all descendants are gone.
    await untilNot(() => signalGroup(this.record, 'SIGKILL'));
    await untilNot(() => this.#killStrays(folder));
    removeRecord(folder, this.record);
    const how = by === null ? `exit code ${code ?? 'unknown'}` : `killed by ${by}`;
    return { isSuccess: code === 0, message: this.#excess ?? how };
  }

  /** Kills descendants that left the process group. Returns true if there were any. */
  #killStrays(folder: string): boolean {
    const strays = straysOf(this.record, folder);
    for (const pid of strays) sendSignal(pid, 'SIGKILL');
    return strays.length > 0;
  }

  /** Kills the process group if it exceeds its memory limit. */
  async #watchMemory(): Promise<void> {
    const { pid, memoryMib } = this.record;
    while (memoryMib > 0 && !this.#isOver) {
      const beganAtMs = now();
      const taken = Math.ceil(await memoryMibOf(pid, memoryMib).catch(() => 0));
      if (taken > memoryMib) {
        this.#excess = `killed: used ${taken} MiB of memory, the limit is ${memoryMib} MiB`;
        this.kill();
        return;
      }
      await wait(Math.max(pollMs, (now() - beganAtMs) / countingShare));
    }
  }
}

/** Polls while the condition holds. An error, such as EMFILE, counts as true. */
async function untilNot(isSo: () => boolean): Promise<void> {
  const mayBeSo = (): boolean => {
    try {
      return isSo();
    } catch {
      return true;
    }
  };
  while (mayBeSo()) await wait(pollMs);
}

/** Runs the health check with the service's environment and working directory. */
async function runCheck({ pid, health, environment }: ProcessRecord): Promise<string> {
  const { command = [], timeoutMs = 0 } = health ?? {};
  const env = environment ?? environmentOf(pid);
  const options = { cwd: `/proc/${pid}/cwd`, env, timeoutMs };
  const how = await runInGroup(command, options).catch(({ code }: NodeJS.ErrnoException) => code);
  if (how === 0) return '';
  return how === 'timeout'
    ? `health check timed out after ${timeoutMs} ms`
    : `health check failed (${how})`;
}

const environmentOf = (pid: number): NodeJS.ProcessEnv =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, 'utf8')
      .split('\0')
      .filter(line => line.includes('='))
      .map(line => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
