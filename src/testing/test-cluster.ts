import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { toStatusBody } from '../api/cluster/status-body.ts';
import { ClusterError } from '../common/errors/cluster-error.ts';
import { describeValue, InvalidArgumentError } from '../common/errors/invalid-argument.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { parseConfiguration } from '../config/cluster-configuration.ts';
import { PortReservations } from '../launcher/port-reservations.ts';
import {
  type ResolvedClusterOptions,
  resolveClusterOptions,
  type TestClusterOptions,
} from './cluster-options.ts';
import { ClusterServer } from './cluster-server.ts';
import { Janitor } from './janitor.ts';

/** A cluster of real server processes on this machine, each with its own gateway. */
export type TestCluster = {
  /** The gateway URLs, in the order of `servers`. They stay the same across restarts. */
  readonly endpoints: readonly string[];
  /** The server names: `n0`, `n1` and so on. */
  readonly servers: readonly string[];
  /** The path of the configuration file, for `connect({ config })` and `--config`. */
  readonly config: string;
  /** The temporary directory that holds the configuration, data and logs. */
  readonly directory: string;
  /** Waits for a leader that a majority follows, and returns its name. */
  leader(): Promise<string>;
  /** Kills a server and its gateway with SIGKILL, if it is running. Its data is kept. */
  kill(server: string): Promise<void>;
  /** Waits for a leader, kills it and returns its name. */
  killLeader(): Promise<string>;
  /** Starts a server again on its data, and waits until it listens. Kills it first if needed. */
  restart(server: string): Promise<void>;
  /** Returns everything that a server has logged, across restarts. */
  logs(server: string): string;
  /** Kills all servers and deletes the directory. It can be called more than once. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
};

type Status = ReturnType<typeof toStatusBody>;

const pollMs = 25;
const statusTimeoutMs = 5000;

/** Health need not be GREEN: a warning, such as a nearly full disk, does not stop a test. */
const isReady = ({ health, members }: Status): boolean =>
  health !== 'RED' &&
  members.every(
    member => member.voter && member.reachable && member.following && !member.disk_full,
  );

/**
 * Starts a throwaway cluster on free loopback ports, and resolves once all servers follow a leader.
 * The cluster does not keep this process alive, and is removed when the process ends for any
 * reason. Rejects with a StartupError that quotes the log if a server cannot start.
 */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const cluster = new ProcessCluster(resolveClusterOptions(options));
  try {
    await cluster.start();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}

class ProcessCluster implements TestCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'gossip-raft-cluster-'));
  readonly config = join(this.directory, 'cluster-configuration.json');
  readonly #janitor = new Janitor(this.directory);
  readonly #ports = new PortReservations();
  readonly #processes: ClusterServer[] = [];
  readonly #options: ResolvedClusterOptions;
  #stopping: Promise<void> | undefined;

  constructor(options: ResolvedClusterOptions) {
    this.#options = options;
  }

  get endpoints(): readonly string[] {
    return this.#processes.map(({ endpoint }) => endpoint);
  }

  get servers(): readonly string[] {
    return this.#processes.map(({ id }) => id);
  }

  async start(): Promise<void> {
    const nodes: Record<string, { readonly host: string; readonly port: number }> = {};
    for (let index = 0; index < this.#options.servers; index += 1) {
      const id = `n${index}`;
      nodes[id] = { host: '127.0.0.1', port: await this.#ports.reserve() };
      const own = { id, httpPort: await this.#ports.reserve(), janitor: this.#janitor };
      const files = { config: this.config, logPath: join(this.directory, `${id}.log`) };
      this.#processes.push(new ClusterServer({ ...this.#options, ...own, ...files }));
    }
    const configuration = { ...this.#options.configuration, nodes };
    const parsed = parseConfiguration(configuration);
    if (parsed.type === 'invalid') {
      const { field, problem } = parsed;
      throw new InvalidArgumentError(`startCluster: options.configuration.${field}: ${problem}`);
    }
    writeFileSync(this.config, JSON.stringify(configuration, undefined, 2));
    await Promise.all(this.#processes.map(server => server.start()));
    const { reason, isReached } = await this.#awaitStatus(isReady);
    if (!isReached) throw new StartupError(`the cluster is not healthy ${reason}`);
  }

  async leader(): Promise<string> {
    const hasLeader = ({ health, leader }: Status): boolean =>
      health !== 'RED' && this.#processes.some(({ id, isRunning }) => isRunning && id === leader);
    const { leader, reason, isReached } = await this.#awaitStatus(hasLeader);
    if (isReached && leader) return leader;
    throw new ClusterError('noLeader', `the test cluster has no leader ${reason}`);
  }

  async kill(server: string): Promise<void> {
    await this.#requireServer('kill', server).kill();
  }

  async killLeader(): Promise<string> {
    const leader = await this.leader();
    await this.kill(leader);
    return leader;
  }

  async restart(server: string): Promise<void> {
    await this.#requireServer('restart', server).kill();
    // Look the server up again, because the cluster may have been stopped meanwhile.
    await this.#requireServer('restart', server).start();
  }

  logs(server: string): string {
    return this.#requireServer('logs', server).readLog();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#cleanUp();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #cleanUp(): Promise<void> {
    await Promise.all(this.#processes.map(server => server.kill()));
    await this.#janitor.close();
    this.#ports.close();
  }

  #requireServer(method: string, name: string): ClusterServer {
    this.#assertOpen();
    const server = this.#processes.find(({ id }) => id === name);
    if (server !== undefined) return server;
    const expected = `expected one of ${this.servers.join(', ')}`;
    throw new InvalidArgumentError(`${method}: the server is ${describeValue(name)}, ${expected}`);
  }

  #assertOpen(): void {
    if (this.#stopping !== undefined) throw new Error('the test cluster has been stopped');
  }

  /** Polls the cluster status until the condition holds or the time is up. */
  async #awaitStatus(condition: (status: Status) => boolean) {
    const { timeoutMs } = this.#options;
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      this.#assertOpen();
      const status = await this.#fetchStatus();
      const isReached = status !== undefined && condition(status);
      if (isReached || performance.now() > deadline) {
        const reason = `after ${timeoutMs} ms: ${status?.reason ?? 'no server responds'}`;
        return { isReached, leader: status?.leader, reason };
      }
      await wait(pollMs);
    }
  }

  async #fetchStatus(): Promise<Status | undefined> {
    const server = this.#processes.find(({ isRunning }) => isRunning);
    if (server === undefined) return undefined;
    const signal = AbortSignal.timeout(statusTimeoutMs);
    try {
      const response = await fetch(`${server.endpoint}/v1/cluster`, { signal });
      const body = await response.json();
      return response.ok ? (body as Status) : undefined;
    } catch {
      // The server is starting or was just killed.
      return undefined;
    }
  }
}
