import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';

const programPath = fileURLToPath(new URL('./janitor-process.js', import.meta.url));

/** Kills a cluster's servers and deletes its directory when it is closed or this process ends. */
export class Janitor {
  readonly #child: ChildProcessByStdio<Writable, null, null>;
  readonly #exited: Promise<unknown>;
  readonly #pids = new Set<number>();

  constructor(directory: string) {
    // `detached` keeps it out of the process group, which Ctrl-C and test runners signal.
    this.#child = spawn(process.execPath, [programPath, directory], {
      stdio: ['pipe', 'ignore', 'ignore'],
      // Yarn's Plug'n'Play loader, without which Node.js cannot read the program, is in NODE_OPTIONS.
      env: { NODE_OPTIONS: process.env['NODE_OPTIONS'] },
      detached: true,
      windowsHide: true,
    });
    this.#exited = once(this.#child, 'exit');
    this.#child.stdin.on('error', error => process.emitWarning(error));
    this.#child.unref();
  }

  /** Tracks a process until it exits, after which its ID could belong to another process. */
  track(pid: number, exited: Promise<unknown>): void {
    this.#pids.add(pid);
    this.#report();
    const forget = (): void => {
      this.#pids.delete(pid);
      this.#report();
    };
    exited.then(forget, forget);
  }

  async close(): Promise<void> {
    this.#child.ref();
    this.#child.stdin.end();
    await this.#exited;
  }

  #report(): void {
    const { stdin } = this.#child;
    if (stdin.writable) stdin.write(`${JSON.stringify([...this.#pids])}\n`);
  }
}
