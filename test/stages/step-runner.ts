import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Duration } from './durations.ts';
import { PassedSteps } from './passed-steps.ts';

/** One process, usually AVA with one test file. */
export type Step = {
  readonly name: string;
  /** An exclusive step runs beside idle steps only. Those must not depend on the real clock. */
  readonly mode: 'shared' | 'exclusive' | 'idle';
  readonly command: readonly [program: string, ...args: string[]];
  /**
   * The test files that follow the command. Each is left out once its `record` has passed. A step
   * without files is recorded by its name.
   */
  readonly files?: readonly { readonly path: string; readonly record: string }[] | undefined;
  readonly env?: Readonly<Record<string, string>>;
};

/** Runs its arguments, and writes the CPU time of the shell and of its children to descriptor 3. */
const timingScript = '"$@" 3>&-; status=$?; times >&3; exit $status';

/**
 * Linux divides the CPU between sessions before it looks at a process's priority, so an idle step has
 * its own session and lowers that too. Other systems have only `renice`.
 */
const idleScript =
  '{ renice -n 19 -p $$; chrt --idle --pid 0 $$; echo 19 > /proc/self/autogroup; } > /dev/null 2>&1';

/** Adds up the output of the shell's `times`, such as `0m1.25s 0m0.5s`. */
const sumTimes = (output: string): number =>
  [...output.matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
    0,
  );

/** Runs steps, prints the duration of each, and keeps the output of those that fail. */
export class StepRunner {
  /** The log file of each failed step. */
  readonly failureLogs: string[] = [];
  /** The duration of each step that passed, by name. */
  readonly durations = new Map<string, Duration>();
  readonly #logDirectory: string;
  readonly #print: (text: string) => void;
  readonly #passed: PassedSteps;
  readonly #idleProcesses = new Set<ChildProcess>();

  constructor(logDirectory: string, print: (text: string) => void, passed = new PassedSteps()) {
    this.#passed = passed;
    this.#logDirectory = logDirectory;
    this.#print = print;
  }

  /** Ends the idle steps, which a signal from the terminal does not reach. */
  stop(): void {
    for (const { pid } of this.#idleProcesses) if (pid !== undefined) process.kill(-pid);
  }

  async run({ name, mode, command, files, env }: Step): Promise<void> {
    const pending = (files ?? [{ path: undefined, record: name }]).filter(
      ({ record }) => !this.#passed.has(record),
    );
    if (pending.length === 0) {
      this.#print(`passed   before  ${name}\n`);
      return;
    }
    mkdirSync(this.#logDirectory, { recursive: true });
    const path = join(this.#logDirectory, `${name.replaceAll(/[^\w.]+/g, '-')}.log`);
    // A process that outlives its test would hold a pipe open, so the output goes to a file.
    const log = openSync(path, 'w');
    const startedAt = performance.now();
    const isIdle = mode === 'idle';
    const script = isIdle ? `${idleScript}; ${timingScript}` : timingScript;
    const paths = pending.flatMap(file => file.path ?? []);
    const child = spawn('sh', ['-c', script, 'sh', ...command, ...paths], {
      detached: isIdle,
      stdio: ['ignore', log, log, 'pipe'],
      env: { ...process.env, ...env },
    });
    if (isIdle) this.#idleProcesses.add(child);
    const times = text(child.stdio[3] as Readable);
    const [code] = await once(child, 'exit').finally(() => closeSync(log));
    this.#idleProcesses.delete(child);
    const elapsedSeconds = (performance.now() - startedAt) / 1000;
    const seconds = `${elapsedSeconds.toFixed(1)} s`.padStart(8);
    const output = readFileSync(path, 'utf8');
    if (code === 0) {
      const counts = output.match(/\d+ tests? (passed|skipped)/g)?.join(', ');
      this.#print(`passed ${seconds}  ${name}${counts === undefined ? '' : ` (${counts})`}\n`);
      rmSync(path);
      for (const { record } of pending) this.#passed.add(record);
      const cpuSeconds = sumTimes(await times);
      // The elapsed time of an idle step depends on the other lane.
      this.durations.set(name, { seconds: isIdle ? cpuSeconds : elapsedSeconds, cpuSeconds });
    } else {
      this.#print(`FAILED ${seconds}  ${name}\n${output}\n`);
      this.failureLogs.push(path);
    }
  }
}
