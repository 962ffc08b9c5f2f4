/* This module runs servers as child processes and reserves ports. Start at `ServerProcess`. */

import { type ChildProcess, type IOType, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { assert } from '../common/assert.ts';
import { isOwnMessage } from '../common/platform/ipc-message.ts';
import { mainPath, nodeFlags } from './node-command.ts';
import type { ParentMessage, ServerMessage } from './parent-ipc.ts';
import { isChildRunning, stopChild } from './stop-child.ts';

const shutdownAckTimeoutMs = 1000;

export type ServerProcessOptions = {
  /** The CLI arguments, usually from `buildServerArguments`. */
  readonly args: readonly string[];
  /** The targets of stdout and stderr, or a file to which both are appended. */
  readonly output: readonly [IOType, IOType] | { readonly logPath: string };
  /** Path of the CLI. Defaults to that of this package. */
  readonly program?: string;
  /** Further flags for Node.js. */
  readonly execArgv?: readonly string[];
  /** The whole environment. Defaults to that of this process. */
  readonly env?: NodeJS.ProcessEnv;
  /** Keeps Ctrl-C from reaching the server, except on Windows. The caller then stops it. */
  readonly isDetached?: boolean;
  /**
   * Whether to open an IPC channel. Defaults to true. The server reports its state on the channel,
   * and stops when the channel closes, which happens when this process exits for any reason.
   */
  readonly hasIpc?: boolean;
  readonly onMessage?: (message: ServerMessage) => void;
  readonly onExit?: (code: number | null, signal: NodeJS.Signals | null) => void;
  /** Called instead of `onExit` if no process could be created, as at the process limit. */
  readonly onSpawnError?: (error: NodeJS.ErrnoException) => void;
};

/** A server that runs as a child process. It can be started again after it has exited. */
export class ServerProcess {
  readonly #options: ServerProcessOptions;
  #child: ChildProcess | undefined;
  /** Resolves when the latest start has ended: to undefined, or to the reason why it failed. */
  #startup = Promise.resolve<string | undefined>('was not started');
  #exited = Promise.resolve();

  constructor(options: ServerProcessOptions) {
    this.#options = options;
  }

  /** The process of the latest start. */
  get child(): ChildProcess {
    assert(this.#child !== undefined, 'the server was never started');
    return this.#child;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && isChildRunning(this.#child);
  }

  /** Resolves when the process of the latest start has exited or has failed to spawn. */
  get exited(): Promise<void> {
    return this.#exited;
  }

  /** Spawns the process without waiting for the server to listen. */
  start(): ChildProcess {
    const { onMessage, onExit, onSpawnError } = this.#options;
    const child = this.#spawn();
    this.#child = child;
    const ended = new Promise<string>(resolve => {
      child.once('exit', (code, signal) => {
        resolve(`exited (${signal ?? `status ${code}`}) while starting`);
        onExit?.(code, signal);
      });
      child.on('error', (error: NodeJS.ErrnoException) => {
        // A process that has an ID emits 'exit' later.
        if (child.pid !== undefined) return;
        resolve(`cannot be started (${error.code ?? error.message})`);
        onSpawnError?.(error);
      });
    });
    const reported = new Promise<undefined>(resolve => {
      child.on('message', message => {
        if (!isOwnMessage<ServerMessage>(message)) return;
        resolve(undefined);
        onMessage?.(message);
      });
    });
    this.#startup = Promise.race([reported, ended]);
    this.#exited = ended.then(() => undefined);
    return child;
  }

  /**
   * Waits until the server reports that it listens or was removed, which needs the IPC channel.
   * Returns undefined on success, or else a phrase such as `exited (status 1) while starting`.
   */
  waitForStartup(timeoutMs: number): Promise<string | undefined> {
    const timeout = wait(timeoutMs, `did not start within ${timeoutMs} ms`, { ref: false });
    return Promise.race([this.#startup, timeout]);
  }

  /** Sends a message, unless the process has exited. */
  send(message: ParentMessage): void {
    if (this.#child?.connected) this.#child.send(message, () => undefined);
  }

  /** Announces a cluster shutdown. Resolves when the server acknowledges, exits or times out. */
  async announceShutdown(): Promise<void> {
    if (!this.isRunning) return;
    const acknowledged = new Promise<void>(resolve => {
      this.child.on('message', ({ type }: ServerMessage) => {
        if (type === 'readyToStop') resolve();
      });
    });
    this.send({ type: 'clusterShutdown' });
    const timeout = wait(shutdownAckTimeoutMs, undefined, { ref: false });
    await Promise.race([acknowledged, this.#exited, timeout]);
  }

  /** Asks the server to stop, kills it after `timeoutMs` (default: 10 s), and waits for the exit. */
  async stop(timeoutMs?: number): Promise<void> {
    if (this.isRunning) await stopChild(this.child, timeoutMs);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    if (!this.isRunning) return;
    // After `unref`, this process could otherwise end before the wait does.
    this.child.ref();
    this.child.kill('SIGKILL');
    await once(this.child, 'exit');
  }

  /** Lets this process exit while the server runs. */
  unref(): void {
    this.child.unref();
    this.child.channel?.unref();
  }

  #spawn(): ChildProcess {
    const { output } = this.#options;
    if (!('logPath' in output)) return this.#spawnWithOutput(output);
    const log = openSync(output.logPath, 'a', 0o600);
    try {
      return this.#spawnWithOutput([log, log]);
    } finally {
      closeSync(log);
    }
  }

  #spawnWithOutput(output: readonly (IOType | number)[]): ChildProcess {
    const { program = mainPath, execArgv = [], args, env = process.env } = this.#options;
    const { isDetached = false, hasIpc = true } = this.#options;
    return spawn(process.execPath, [...nodeFlags, ...execArgv, program, ...args], {
      stdio: hasIpc ? ['ignore', ...output, 'ipc'] : ['ignore', ...output],
      env,
      // On Windows, a detached process has no console to write to.
      detached: isDetached && process.platform !== 'win32',
      windowsHide: true,
    });
  }
}
