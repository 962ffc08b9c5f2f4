import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { type ExitResult, type RunningCommand, waitForever } from '../../spec/driver.ts';
import { createDefaultHealth, ServiceHealth } from '../service-health.ts';
import { spawnCommand } from '../spawn-command.ts';
import { measureGroupMemoryMib } from './group-memory.ts';
import {
  findStrayPids,
  isAlive,
  type ProcessRecord,
  removeRecord,
  signalGroup,
} from './process-record.ts';
import { sendSignal } from './process-table.ts';
import { runInGroup } from './run-in-group.ts';

export type ExitStatus = [code: number | null, signal: NodeJS.Signals | null];

const pollIntervalMs = 100;
/**
 * Fraction of time spent measuring memory, which is slow for processes with large shared buffers.
 */
const memoryCheckDutyCycle = 0.1;
const now = (): number => performance.now();

/** Monitors the process of one service, whether spawned by this agent or adopted. */
export class ServiceProcess {
  readonly record: ProcessRecord;
  /** Resolves once the process and all its descendants have exited. */
  readonly ended: Promise<ExitResult>;
  readonly #health: ServiceHealth;
  #hasExited = false;
  #isReleased = false;
  /** The exit message, if the process was killed for exceeding its memory limit. */
  #killReason: string | undefined;

  /** `exitPromise` is absent for an adopted process, whose exit status cannot be known. */
  constructor(record: ProcessRecord, folder: string, exitPromise?: Promise<ExitStatus>) {
    this.record = record;
    const { health, addresses } = record;
    this.#health =
      health === undefined
        ? createDefaultHealth(addresses.slice(0, 1), 0, now)
        : new ServiceHealth(health, () => runHealthCheck(record), now);
    this.ended = this.#waitForExit(folder, exitPromise);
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

  release(): void {
    this.#isReleased = true;
  }

  #signal(signal: NodeJS.Signals): void {
    if (this.#isReleased) return;
    try {
      signalGroup(this.record, signal);
    } catch {
      // /proc is unreadable, so PID reuse cannot be ruled out. Retry later.
      setTimeout(() => this.#signal(signal), pollIntervalMs).unref();
    }
  }

  /** Returns '' if healthy, undefined if not yet known, or else the reason for the failure. */
  check(): Promise<string | undefined> {
    return this.#health.check();
  }

  /** Runs a program with the service's environment and working directory. */
  async exec(command: readonly string[]): Promise<RunningCommand> {
    const { pid, environment, service } = this.record;
    if (this.#hasExited) throw new Error(`${service} is not running`);
    return spawnCommand(command, {
      cwd: `/proc/${pid}/cwd`,
      env: environment ?? readEnvironment(pid),
    });
  }

  async #waitForExit(
    folder: string,
    exitPromise: Promise<ExitStatus> | undefined,
  ): Promise<ExitResult> {
    // An adopted process emits no exit event, so poll for its exit.
    if (exitPromise === undefined) await waitWhile(() => !this.#isReleased && isAlive(this.record));
    const [code, signal] = (await exitPromise) ?? [null, null];
    if (this.#isReleased) return waitForever();
    this.#hasExited = true;
    // Report the exit, which allows a replacement to start, only after all descendants are gone.
    await waitWhile(() => signalGroup(this.record, 'SIGKILL'));
    await waitWhile(() => this.#killStrayProcesses(folder));
    removeRecord(folder, this.record);
    const outcome = signal === null ? `exit code ${code ?? 'unknown'}` : `killed by ${signal}`;
    return { isSuccess: code === 0, message: this.#killReason ?? outcome };
  }

  /** Kills descendants that left the process group. Returns true if there were any. */
  #killStrayProcesses(folder: string): boolean {
    const strayPids = findStrayPids(this.record, folder);
    for (const pid of strayPids) sendSignal(pid, 'SIGKILL');
    return strayPids.length > 0;
  }

  /** Kills the process group if it exceeds its memory limit. */
  async #watchMemory(): Promise<void> {
    const { pid, memoryMib } = this.record;
    while (memoryMib > 0 && !this.#hasExited && !this.#isReleased) {
      const startedAtMs = now();
      const usedMib = Math.ceil(await measureGroupMemoryMib(pid, memoryMib).catch(() => 0));
      if (usedMib > memoryMib) {
        this.#killReason = `killed: used ${usedMib} MiB of memory, the limit is ${memoryMib} MiB`;
        this.kill();
        return;
      }
      await wait(Math.max(pollIntervalMs, (now() - startedAtMs) / memoryCheckDutyCycle));
    }
  }
}

/** Polls until the condition is false. Keeps polling if the check throws, for example on EMFILE. */
async function waitWhile(condition: () => boolean): Promise<void> {
  const isTrueOrThrows = (): boolean => {
    try {
      return condition();
    } catch {
      return true;
    }
  };
  while (isTrueOrThrows()) await wait(pollIntervalMs);
}

/** Runs the health check with the service's environment and working directory. */
async function runHealthCheck({ pid, health, environment }: ProcessRecord): Promise<string> {
  const { command = [], timeoutMs = 0 } = health ?? {};
  const env = environment ?? readEnvironment(pid);
  const options = { cwd: `/proc/${pid}/cwd`, env, timeoutMs };
  const outcome = await runInGroup(command, options).catch(
    ({ code }: NodeJS.ErrnoException) => code,
  );
  if (outcome === 0) return '';
  return outcome === 'timeout'
    ? `health check timed out after ${timeoutMs} ms`
    : `health check failed (${outcome})`;
}

const readEnvironment = (pid: number): NodeJS.ProcessEnv =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, 'utf8')
      .split('\0')
      .filter(line => line.includes('='))
      .map(line => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
