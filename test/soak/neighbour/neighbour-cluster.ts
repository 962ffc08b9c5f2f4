import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { join, resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { createClusterClient } from '../../../src/client/create-client.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import { queryCodec } from '../../../src/machines/runtime/query.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { type ClusterBody, TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { fill, fillOperation } from '../../requests/fill.ts';
import { jsonText, type Store } from '../../requests/scenes.ts';
import { findLongest, type Pause } from './pause.ts';

/** All scenes fit in this quota. docs/operations/tuning.md asks for a heap of four times its size. */
const quotaBytes = 384 * mebibyte;
const heapMib = (4 * quotaBytes) / mebibyte;
const ballastBytes = mebibyte / 2;
/** Set-up must also succeed on a busy machine. */
const setUpTimeoutMs = 300_000;
const machineFile = resolve('dist/test/requests/table-machine.js');

export type Access = { readonly ca: string; readonly token: string } | undefined;
/** Where the load goes: the ports of the leader, and those of all gateways. */
export type Target = {
  readonly access: Access;
  readonly grpcPort: number;
  readonly etcdPort: number;
  readonly httpPorts: readonly number[];
};

type ClusterOptions = {
  readonly count: number;
  readonly isSecured: boolean;
  readonly isProfiled: boolean;
};

/** Servers that each have a gateway and an etcd port, and a standalone gateway, all with a probe. */
export class NeighbourCluster implements Store {
  readonly access: Access;
  readonly #cluster: TestCluster;
  readonly #ports: readonly number[];
  readonly #client: ClusterClient;
  readonly #isProfiled: boolean;
  #ballastCount = 0;

  private constructor(
    cluster: TestCluster,
    ports: readonly number[],
    { isSecured, isProfiled }: ClusterOptions,
  ) {
    this.#isProfiled = isProfiled;
    this.#cluster = cluster;
    this.#ports = ports;
    this.access = isSecured
      ? { ca: cluster.security.ca, token: cluster.security.adminToken }
      : undefined;
    const configuration = loadConfiguration(join(cluster.folder, 'client.json'));
    this.#client = createClusterClient(configuration, { connectsAtOnce: true, ...this.access });
  }

  static async start(scope: TeardownScope, options: ClusterOptions): Promise<NeighbourCluster> {
    const { count, isSecured } = options;
    const testCluster = await TestCluster.create(scope, {
      count,
      timing: 'default',
      // On slow cores, the largest custom command needs more than the default time.
      limits: { memoryQuotaBytes: quotaBytes, transactionMaxCost: 20_000, machineTimeoutMs: 500 },
      // The rows write gigabytes, which would otherwise stay on disk.
      retention: { entriesMaxBytes: 256 * mebibyte },
      ...(isSecured && { security: 'require' }),
    });
    const cluster = new NeighbourCluster(testCluster, await freePorts(2 * count), options);
    scope.teardown(() => cluster.#client.close());
    for (const id of cluster.processIds) cluster.#startProcess(id);
    await cluster.readStatus();
    return cluster;
  }

  get processIds(): readonly string[] {
    return [...this.#cluster.ids, 'client'];
  }

  async run(...operations: Parameters<Store['run']>): ReturnType<Store['run']> {
    const transaction = { compare: [], success: operations.map(fillOperation), failure: [] };
    const response = await this.#client
      .transact(transaction, { timeoutMs: setUpTimeoutMs })
      .catch(error => {
        if (error.code !== 'tooMuch' || operations.length === 1) throw error;
      });
    if (response === undefined) {
      const half = operations.length >> 1;
      const answers = await this.run(...operations.slice(0, half));
      return [...answers, ...(await this.run(...operations.slice(half)))];
    }
    const { result } = response;
    // The time limit of a custom command is elapsed time, which a busy machine can use up.
    if (result.type === 'aborted' && result.reason.includes('timeLimit'))
      return this.run(...operations);
    if (result.type !== 'done') throw new Error(`${operations[0]?.op}: ${JSON.stringify(result)}`);
    return result.answers;
  }

  readonly query: Store['query'] = async (name, outline) => {
    const fields = fill(queryCodec(name), outline) as never;
    const read = await this.#client.query(name, fields, { consistency: 'lease' }, setUpTimeoutMs);
    return read.answer;
  };

  /** Waits for a leader. */
  readStatus(): Promise<ClusterBody> {
    const poll = async (): Promise<ClusterBody | undefined> => {
      const view = await this.#cluster.view().catch(() => undefined);
      return view?.leader ? view : undefined;
    };
    return until('a leader', poll, setUpTimeoutMs);
  }

  getTarget({ leader }: ClusterBody): Target {
    const { httpPort, etcdPort } = this.#getPorts(leader ?? '');
    const grpcPort = this.#cluster.addressOf(leader ?? '').port;
    const httpPorts = [httpPort, this.#cluster.gatewayPort];
    return { access: this.access, grpcPort, etcdPort, httpPorts };
  }

  /** Creates a user who may read and write, and returns its access. */
  async addWriter(name: string): Promise<Access> {
    if (this.access === undefined) return undefined;
    const post = (path: string, body: object) =>
      this.#cluster.send('POST', path, JSON.stringify(body));
    await post('/v1/auth/users', { name, roles: ['writer'] });
    const { token } = JSON.parse((await post('/v1/auth/tokens', { user: name })).body);
    return { ...this.access, token };
  }

  /** Adds large values until the state uses `share` of the quota. Returns the share in use. */
  async fillQuota(share: number): Promise<number> {
    const value = jsonText(ballastBytes);
    for (;;) {
      const { members } = await this.readStatus();
      const usedBytes = Math.max(...members.map(member => member.memory_used_bytes ?? 0));
      const missingCount = Math.floor((share * quotaBytes - usedBytes) / ballastBytes);
      if (missingCount <= 0) return usedBytes / quotaBytes;
      for (let count = 0; count < missingCount; count += 1) {
        this.#ballastCount += 1;
        await this.run({ op: 'keys.put', key: `ballast/${this.#ballastCount}`, value });
      }
    }
  }

  /** Restarts the processes that have ended, and returns their last words. */
  restartDead(): string[] {
    return this.processIds.flatMap(id => {
      const { exitCode, signalCode } = this.#cluster.process(id);
      if (exitCode === null && signalCode === null) return [];
      const output = this.#cluster.output(id);
      const cause = output.match(/^.*FATAL.*$/gm)?.at(-1) ?? output.slice(-300);
      this.#startProcess(id);
      return `${id} ended with ${signalCode ?? exitCode}: ${cause}`;
    });
  }

  /** Returns the warnings that the servers have logged since a time, which explain an election. */
  listWarnings(since: Date): string[] {
    return this.#cluster.ids
      .map(id => stripVTControlCharacters(this.#cluster.output(id)))
      .flatMap(output => output.match(/^\S+Z (?:warn|error) .*$/gm) ?? [])
      .filter(line => line >= since.toISOString())
      .sort();
  }

  /** Waits until every server has applied what the load has left in the log. Returns the deaths. */
  async settle(): Promise<string[]> {
    const deaths: string[] = [];
    const hasSettled = async (): Promise<boolean> => {
      deaths.push(...this.restartDead());
      const barrier = { compare: [], success: [], failure: [] };
      const { index: minIndex } = await this.#client.transact(barrier, { timeoutMs: 10_000 });
      for (const server of this.#cluster.ids)
        await this.#client.query(
          'jobs.newest',
          {},
          { consistency: 'local', server, minIndex },
          10_000,
        );
      return true;
    };
    await until('the servers to catch up', () => hasSettled().catch(() => false), setUpTimeoutMs);
    // A probe records a pause with its next timer.
    await wait(20);
    return [...deaths, ...this.restartDead()];
  }

  /** Returns each process's longest pause since the last call. Short ones count as 0. */
  takePauses(): Pause[] {
    return this.processIds.map(id => {
      const lines = readFileSync(this.#getProbeFile(id), 'latin1').split('\n');
      writeFileSync(this.#getProbeFile(id), '');
      return findLongest(
        lines.map(line => {
          const [cpuMs = 0, collectingPercent = 0, fromUs = 0, untilUs = 0] = line
            .split(' ')
            .map(Number);
          return { cpuMs, collectingPercent, fromUs, untilUs };
        }),
      );
    });
  }

  /** Ends a process's profile, which pauses it for seconds. */
  async takeProfile(id: string): Promise<Profiler.Profile> {
    const file = this.#getProfileFile(id);
    this.#cluster.process(id).kill('SIGUSR2');
    await until(`the profile of ${id}`, () => existsSync(file), setUpTimeoutMs);
    return JSON.parse(readFileSync(file, 'utf8'));
  }

  #getProfileFile(id: string): string {
    return join(this.#cluster.folder, `${id}.cpuprofile`);
  }

  #getProbeFile(id: string): string {
    return join(this.#cluster.folder, `${id}.pauses`);
  }

  #getPorts(id: string): { readonly httpPort: number; readonly etcdPort: number } {
    const [httpPort = 0, etcdPort = 0] = this.#ports.slice(2 * this.#cluster.ids.indexOf(id));
    return { httpPort, etcdPort };
  }

  #startProcess(id: string): void {
    const file = this.#getProbeFile(id);
    writeFileSync(file, '', { flag: 'a' });
    const query = { file, ...(this.#isProfiled && { profile: this.#getProfileFile(id) }) };
    const probe = new URL(`probe.js?${new URLSearchParams(query)}`, import.meta.url);
    const nodeFlags = [`--max-old-space-size=${heapMib}`, `--import=${probe}`];
    if (id === 'client') {
      this.#cluster.startGateway(undefined, nodeFlags);
      return;
    }
    const { httpPort, etcdPort } = this.#getPorts(id);
    const flags = ['--machine', machineFile, '--http', httpPort, '--etcd', etcdPort];
    this.#cluster.extraFlags.set(id, flags.map(String));
    this.#cluster.startServer(id, nodeFlags);
  }
}
