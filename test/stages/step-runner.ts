import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import pLimit from 'p-limit';

/** One process, usually AVA with one test file. */
export type Step = {
  readonly name: string;
  readonly command: readonly [program: string, ...args: string[]];
  readonly env?: Readonly<Record<string, string>>;
};

/** Runs steps, prints the duration of each, and keeps the output of those that fail. */
export class StepRunner {
  /** The log file of each failed step. */
  readonly failureLogs: string[] = [];
  readonly #logDirectory: string;
  readonly #print: (text: string) => void;

  constructor(logDirectory: string, print: (text: string) => void) {
    this.#logDirectory = logDirectory;
    this.#print = print;
  }

  /** Runs every step, also after a failure. */
  async run(steps: readonly Step[], concurrency = 1): Promise<void> {
    await pLimit(concurrency).map(steps, step => this.#runStep(step));
  }

  async #runStep({ name, command: [program, ...args], env }: Step): Promise<void> {
    mkdirSync(this.#logDirectory, { recursive: true });
    const path = join(this.#logDirectory, `${name.replaceAll(/[^\w.]+/g, '-')}.log`);
    // A process that outlives its test would hold a pipe open, so the output goes to a file.
    const log = openSync(path, 'w');
    const startedAt = performance.now();
    const child = spawn(program, args, {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...env },
    });
    const [code] = await once(child, 'exit').finally(() => closeSync(log));
    const seconds = `${((performance.now() - startedAt) / 1000).toFixed(1)} s`.padStart(8);
    const output = readFileSync(path, 'utf8');
    if (code === 0) {
      const counts = output.match(/\d+ tests? (passed|skipped)/g)?.join(', ');
      this.#print(`passed ${seconds}  ${name}${counts === undefined ? '' : ` (${counts})`}\n`);
      rmSync(path);
    } else {
      this.#print(`FAILED ${seconds}  ${name}\n${output}\n`);
      this.failureLogs.push(path);
    }
  }
}
