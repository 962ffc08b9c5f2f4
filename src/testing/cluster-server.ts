import { readFileSync } from 'node:fs';
import { StartupError } from '../common/errors/startup-error.ts';
import { shortNames } from '../config/setting-sources.ts';
import { buildServerArguments } from '../launcher/server-arguments.ts';
import { ServerProcess } from '../launcher/server-process.ts';
import type { ResolvedClusterOptions } from './cluster-options.ts';
import type { Janitor } from './janitor.ts';

/** The number of log lines that an error message quotes. */
const quotedLines = 15;

type ClusterServerOptions = Pick<ResolvedClusterOptions, 'machines' | 'execArgv' | 'timeoutMs'> & {
  readonly id: string;
  readonly config: string;
  readonly httpPort: number;
  readonly logPath: string;
  readonly janitor: Janitor;
};

/** One server of a test cluster with its gateway and log, across restarts. */
export class ClusterServer {
  readonly id: string;
  readonly endpoint: string;
  readonly #options: ClusterServerOptions;
  #process: ServerProcess | undefined;

  constructor(options: ClusterServerOptions) {
    this.id = options.id;
    this.endpoint = `http://127.0.0.1:${options.httpPort}`;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#process?.isRunning === true;
  }

  readLog(): string {
    return readFileSync(this.#options.logPath, 'utf8');
  }

  /** Resolves once the server listens. It then no longer keeps this process alive. */
  async start(): Promise<void> {
    const { id, config, httpPort, logPath, machines, execArgv, timeoutMs, janitor } = this.#options;
    const server = new ServerProcess({
      args: buildServerArguments({ id, config, httpPort, machineFiles: machines }),
      output: { logPath },
      execArgv,
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !isSetting(name))),
    });
    this.#process = server;
    const { pid } = server.start();
    if (pid !== undefined) janitor.track(pid, server.exited);
    const problem = await server.waitForStartup(timeoutMs);
    server.unref();
    if (problem === undefined) return;
    await server.kill();
    const lines = this.readLog().trimEnd().split('\n').slice(-quotedLines).join('\n');
    throw new StartupError(`the server ${id} ${problem}. The log of ${id} ends with:\n${lines}`);
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}

/** The settings in the test's environment are meant for another cluster, or another program. */
const isSetting = (name: string): boolean =>
  /^(?:GOSSIP_)?RAFT_/.test(name) || shortNames.some(setting => setting === name);
