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
/** To count memory may take so much of the time: of databases with large buffers it takes long. */
const countingShare = 0.1;
const now = (): number => performance.now();

/** One service that runs, whoever has started it. */
export class ServiceProcess {
  readonly record: ProcessRecord;
  /** Resolves once nothing that it has started runs any more. */
  readonly ended: Promise<End>;
  readonly #health: ServiceHealth;
  #isOver = false;
  /** Why we have killed it, when it took too much. */
  #excess: string | undefined;

  /** How it ended is known of our own children alone. */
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
      // Nobody can say now whether its number is still its own.
      setTimeout(() => this.#signal(signal), pollMs).unref();
    }
  }

  /** Undefined while nothing can be said; else what is wrong with it, or '' when it is well. */
  check(): Promise<string | undefined> {
    return this.#health.check();
  }

  async #untilEnded(folder: string, exited: Promise<Exit> | undefined): Promise<End> {
    // Of our own children we hear by ourselves.
    if (exited === undefined) await untilNot(() => isAlive(this.record));
    const [code, by] = (await exited) ?? [null, null];
    this.#isOver = true;
    // Its place is free when all that it has started has ended, too.
    await untilNot(() => signalGroup(this.record, 'SIGKILL'));
    await untilNot(() => this.#killStrays(folder));
    removeRecord(folder, this.record);
    const how = by === null ? `exit code ${code ?? 'unknown'}` : `killed by ${by}`;
    return { isSuccess: code === 0, message: this.#excess ?? how };
  }

  /** Whether there were any. */
  #killStrays(folder: string): boolean {
    const strays = straysOf(this.record, folder);
    for (const pid of strays) sendSignal(pid, 'SIGKILL');
    return strays.length > 0;
  }

  /** Kills it when it takes more than it may. */
  async #watchMemory(): Promise<void> {
    const { pid, memoryMib } = this.record;
    while (memoryMib > 0 && !this.#isOver) {
      const beganAtMs = now();
      const taken = Math.ceil(await memoryMibOf(pid, memoryMib).catch(() => 0));
      if (taken > memoryMib) {
        this.#excess = `killed: it had taken ${taken} MiB of memory, and may take ${memoryMib}`;
        this.kill();
        return;
      }
      await wait(Math.max(pollMs, (now() - beganAtMs) / countingShare));
    }
  }
}

/** While nobody can say, for too many files are open, it is taken to be so. */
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

/** The check finds what the service has found: its environment, and its folder. */
async function runCheck({ pid, health, environment }: ProcessRecord): Promise<string> {
  const { command = [], timeoutMs = 0 } = health ?? {};
  const env = environment ?? environmentOf(pid);
  const options = { cwd: `/proc/${pid}/cwd`, env, timeoutMs };
  const how = await runInGroup(command, options).catch(({ code }: NodeJS.ErrnoException) => code);
  if (how === 0) return '';
  return how === 'late'
    ? `its health check took more than ${timeoutMs} ms`
    : `its health check fails (${how})`;
}

const environmentOf = (pid: number): NodeJS.ProcessEnv =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, 'utf8')
      .split('\0')
      .filter(line => line.includes('='))
      .map(line => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
