import { execFile, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { isChildRunning, stopChild } from '../../src/launcher/stop-child.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { ClusterBody } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const main = resolve('dist/main.js');
/** Under Wine, a process can take many seconds to start. */
export const timeoutMs = 120_000;

export type Command = { output(): string; kill(): void; stop(): Promise<number | null> };

/** A folder in which a developer runs the CLI. It uses no shell, so it works on every system. */
export class Project {
  readonly folder: string;
  readonly httpPort: string;
  readonly url: string;
  readonly #ports: readonly number[];

  static async open(folder: string): Promise<Project> {
    return new Project(folder, await freePorts(5));
  }

  constructor(folder: string, [httpPort, ...ports]: readonly number[]) {
    this.folder = resolve(folder);
    this.httpPort = String(httpPort);
    this.url = `http://127.0.0.1:${httpPort}`;
    this.#ports = ports;
  }

  /** Writes the configuration file, with free ports in place of the README's. */
  configure(text: string): void {
    const edited = text.replaceAll(/\b5005([1-4])\b/g, (_, digit) => `${this.#ports[digit - 1]}`);
    writeFileSync(join(this.folder, 'cluster-configuration.json'), edited);
  }

  read(...path: string[]): string {
    return readFileSync(join(this.folder, ...path), 'utf8');
  }

  /** Runs a command to its end, and returns its output. */
  async run(args: readonly string[], input = ''): Promise<string> {
    const options = { cwd: this.folder, timeout: timeoutMs };
    const result = promisify(execFile)(process.execPath, [main, ...args], options);
    result.child.stdin?.on('error', () => undefined).end(input);
    return (await result).stdout;
  }

  /** Starts a command, and waits until it prints `ready`. It ends with this process. */
  async start(args: readonly string[], ready: RegExp): Promise<Command> {
    const child = spawn(process.execPath, [main, ...args], {
      cwd: this.folder,
      env: { ...process.env, NO_COLOR: '1' },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', chunk => {
        output += chunk;
      });
    const reportFailure = (code: number): void => {
      if (code !== 0) console.error(`${args.join(' ')} printed:\n${output.slice(-1500)}`);
      child.kill('SIGKILL');
    };
    process.setMaxListeners(0).once('exit', reportFailure);
    await until(args.join(' '), () => ready.test(output) || !isChildRunning(child), timeoutMs);
    if (!ready.test(output)) throw new Error(`${args.join(' ')} has exited`);
    return {
      output: () => output,
      kill: () => child.kill('SIGKILL'),
      stop: () => stopChild(child, timeoutMs).then(() => child.exitCode),
    };
  }

  async get<Body>(path: string): Promise<Body> {
    return (await (await fetch(`${this.url}${path}`)).json()) as Body;
  }

  /** Waits until the cluster has this many voters, which are all connected. Returns the leader. */
  waitForVoters(count: number): Promise<string> {
    const findLeader = async (): Promise<string | undefined> => {
      const { members, leader } = await this.get<ClusterBody>('/v1/cluster');
      const voters = members.filter(
        ({ voter, role }) => voter && /leader|follower/.test(role ?? ''),
      );
      return voters.length === count && members.length === count
        ? (leader ?? undefined)
        : undefined;
    };
    return until(`${count} voters`, findLeader, timeoutMs);
  }
}
