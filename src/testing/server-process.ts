import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { nodeFlags } from '../cli/node-command.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { packageRoot } from '../common/platform/package.ts';
import { settingNames } from '../config/environment.ts';
import type { ResolvedClusterOptions } from './cluster-options.ts';
import type { Janitor } from './janitor.ts';

const programPath = fileURLToPath(new URL('dist/main.js', packageRoot));
/** The number of log lines that an error message quotes. */
const quotedLines = 15;

type ServerProcessOptions = Pick<ResolvedClusterOptions, 'machines' | 'execArgv' | 'timeoutMs'> & {
  readonly id: string;
  readonly config: string;
  readonly httpPort: number;
  readonly logPath: string;
  readonly janitor: Janitor;
};

/** One server of a test cluster with its gateway, across restarts. */
export class ServerProcess {
  readonly id: string;
  readonly endpoint: string;
  readonly #options: ServerProcessOptions;
  #child: ChildProcess | undefined;

  constructor(options: ServerProcessOptions) {
    this.id = options.id;
    this.endpoint = `http://127.0.0.1:${options.httpPort}`;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  readLog(): string {
    return readFileSync(this.#options.logPath, 'utf8');
  }

  /** Returns the end of the log, for an error message. */
  #quoteLog(): string {
    const lines = this.readLog().trimEnd().split('\n').slice(-quotedLines);
    return `The log of ${this.id} ends with:\n${lines.join('\n')}`;
  }

  /** Resolves once the server listens. It then no longer keeps this process alive. */
  async start(): Promise<void> {
    const { timeoutMs, janitor } = this.#options;
    const child = this.#spawn();
    const exited = once(child, 'exit');
    if (child.pid !== undefined) janitor.track(child.pid, exited);
    const problem = await Promise.race([
      once(child, 'message').then(() => undefined),
      exited.then(([code, signal]) => `exited (${signal ?? `status ${code}`}) while starting`),
      wait(timeoutMs, `did not start within ${timeoutMs} ms`, { ref: false }),
    ]);
    child.unref();
    child.channel?.unref();
    if (problem === undefined) return;
    await this.kill();
    throw new StartupError(`the server ${this.id} ${problem}. ${this.#quoteLog()}`);
  }

  async kill(): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    child.ref();
    child.kill('SIGKILL');
    await once(child, 'exit');
  }

  #spawn(): ChildProcess {
    const { id, config, httpPort, logPath, machines, execArgv } = this.#options;
    const command = ['server', id, '--config', config, '--http', String(httpPort)];
    const machineFlags = machines.flatMap(path => ['--machine', path]);
    const log = openSync(logPath, 'a');
    try {
      const args = [...nodeFlags, ...execArgv, programPath, ...command, ...machineFlags];
      this.#child = spawn(process.execPath, args, {
        stdio: ['ignore', log, log, 'ipc'],
        env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !isSetting(name))),
      });
      return this.#child;
    } finally {
      closeSync(log);
    }
  }
}

/** The settings in the test's environment are meant for another cluster, or another program. */
const isSetting = (name: string): boolean =>
  /^(?:GOSSIP_)?RAFT_/.test(name) || settingNames.some(setting => setting === name);
