import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { PortReservations } from '../../../launcher/port-reservations.ts';
import { buildServerArguments } from '../../../launcher/server-arguments.ts';
import { ServerProcess } from '../../../launcher/server-process.ts';
import { connect } from '../../../sdk/client.ts';

const startTimeoutMs = 60_000;
const leaderTimeoutMs = 30_000;
/** Long enough for a server's agent to stop all instances of an orchestration trial. */
const stopTimeoutMs = 120_000;
const pollIntervalMs = 50;

type Client = ReturnType<typeof connect>;
type MessageCounters = { startedAtMs: number; readonly byKind: Map<string, number> };

/** The server processes of one trial. Their data and output go to one directory. */
export class TrialServers {
  readonly configuration: string;
  readonly client: Client;
  readonly #folder: string;
  readonly #ports: PortReservations;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #processes = new Map<string, ServerProcess>();
  /** HTTP port by server name. Empty unless `hasHttp` is set. */
  readonly #httpPorts = new Map<string, number>();
  /** Message counters of each process, keyed by server name and start time. */
  readonly #messageCounters = new Map<string, MessageCounters>();
  /**
   * The pending kill and restart of the leader. Callers share it, because concurrent kills would
   * restart the same server twice.
   */
  #pendingKill: Promise<void> | undefined;
  #isStopping = false;

  static async start(options: {
    readonly folder: string;
    readonly count: number;
    readonly environment: NodeJS.ProcessEnv;
    /** Configuration fields other than `nodes`. */
    readonly settings?: object;
    /** Whether each server also runs an HTTP gateway. Defaults to false. */
    readonly hasHttp?: boolean;
  }): Promise<TrialServers> {
    const { folder, count, environment, settings, hasHttp = false } = options;
    mkdirSync(folder, { recursive: true });
    const nodes: Record<string, { readonly host: string; readonly port: number }> = {};
    const ports = new PortReservations();
    for (let index = 0; index < count; index += 1) {
      nodes[`n${index}`] = { host: '127.0.0.1', port: await ports.reserve() };
    }
    const configuration = join(folder, 'cluster-configuration.json');
    writeFileSync(configuration, JSON.stringify({ ...settings, nodes }, null, 2));
    const servers = new TrialServers(folder, configuration, environment, ports);
    try {
      for (const id of Object.keys(nodes)) {
        if (hasHttp) servers.#httpPorts.set(id, await ports.reserve());
        servers.#startServer(id);
      }
      await servers.#waitForStartup();
      await servers.leader();
    } catch (error) {
      await servers.stop();
      throw error;
    }
    return servers;
  }

  private constructor(
    folder: string,
    configuration: string,
    environment: NodeJS.ProcessEnv,
    ports: PortReservations,
  ) {
    this.#ports = ports;
    this.#folder = folder;
    this.#environment = environment;
    this.configuration = configuration;
    this.client = connect({ config: configuration });
  }

  get httpPorts(): readonly number[] {
    return [...this.#httpPorts.values()];
  }

  /** Waits for a leader and returns its name. */
  async leader(): Promise<string> {
    const endsAtMs = Date.now() + leaderTimeoutMs;
    while (Date.now() < endsAtMs) {
      for (const { facts, server } of await this.#describeServers()) {
        if (facts[0]?.fact.role === 'leader') return server;
      }
      await wait(pollIntervalMs);
    }
    throw new StartupError(`no leader was elected; see the logs in ${this.#folder}`);
  }

  /** Kills the leader with SIGKILL and restarts it immediately. */
  killLeader(): Promise<void> {
    this.#pendingKill ??= this.#killAndRestart().finally(() => {
      this.#pendingKill = undefined;
    });
    return this.#pendingKill;
  }

  async #killAndRestart(): Promise<void> {
    const id = await this.leader();
    const server = this.#processes.get(id);
    if (server === undefined || this.#isStopping) return;
    await server.kill();
    if (!this.#isStopping) server.start();
  }

  /** Samples the message counters. Call it often, because a killed server loses its counters. */
  async sampleCounters(): Promise<void> {
    for (const { server, startedAtWallMs, counters } of await this.#describeServers()) {
      const byKind = new Map(Object.entries(counters?.messagesByKind ?? {}));
      byKind.set('dropped', counters?.messagesDropped ?? 0);
      byKind.set('delayed', counters?.messagesDelayed ?? 0);
      this.#messageCounters.set(`${server} ${startedAtWallMs}`, {
        startedAtMs: startedAtWallMs,
        byKind,
      });
    }
  }

  /** Total peer messages by kind, as of the last sample. */
  get sentByKind(): ReadonlyMap<string, number> {
    const totalsByKind = new Map<string, number>();
    for (const { byKind } of this.#messageCounters.values()) {
      for (const [kind, count] of byKind)
        totalsByKind.set(kind, (totalsByKind.get(kind) ?? 0) + count);
    }
    return totalsByKind;
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#pendingKill?.catch(() => undefined);
    this.client.close();
    await Promise.all([...this.#processes.values()].map(server => server.stop(stopTimeoutMs)));
    this.#ports.close();
  }

  async #describeServers() {
    const requests = this.client.servers.map(({ id }) => this.client.describe(id, 1000));
    const results = await Promise.allSettled(requests);
    return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
  }

  #startServer(id: string): void {
    const httpPort = this.#httpPorts.get(id);
    const server = new ServerProcess({
      args: buildServerArguments({ id, config: this.configuration, httpPort }),
      output: { logPath: join(this.#folder, `${id}.out`) },
      env: { ...process.env, ...this.#environment },
      isDetached: true,
      onSpawnError: ({ message }) => process.emitWarning(`cannot start ${id}: ${message}`),
    });
    server.start();
    this.#processes.set(id, server);
  }

  async #waitForStartup(): Promise<void> {
    for (const [id, server] of this.#processes) {
      const problem = await server.waitForStartup(startTimeoutMs);
      if (problem === undefined) continue;
      throw new StartupError(`the server ${id} ${problem}; see the logs in ${this.#folder}`);
    }
  }
}
