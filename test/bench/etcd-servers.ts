import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdFlags, etcdStatus } from '../fixtures/etcd.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { until } from '../fixtures/until.ts';

const operationsMax = 1000;
const storeMaxBytes = 8 * 1024 ** 3;

/** Returns the installed etcd version, such as `3.4.23`, or undefined if etcd is not installed. */
export const etcdVersion = (): string | undefined =>
  /Version: (\S+)/.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1];

/** A local etcd cluster with fsync enabled and the timeouts of our default timing profile. */
export class EtcdServers {
  readonly #folder = mkdtempSync(join(tmpdir(), 'gossip-raft-etcd-'));
  readonly #ports: readonly number[];
  readonly #processes: ChildProcess[] = [];

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  static async start(count = 3): Promise<EtcdServers> {
    const servers = new EtcdServers(await freePorts(2 * count));
    for (const index of servers.indexes) servers.startServer(index);
    return servers;
  }

  get indexes(): readonly number[] {
    return Array.from({ length: this.#ports.length / 2 }, (_, index) => index);
  }

  get processes(): readonly ChildProcess[] {
    return this.#processes;
  }

  startServer(index: number): void {
    const servers = this.indexes.map(peer => ({
      clientUrl: this.clientUrl(peer),
      peerUrl: this.#peerUrl(peer),
    }));
    const flags = [
      ...etcdFlags(index, servers, join(this.#folder, `e${index}`)),
      ...['--log-level', 'error', '--max-txn-ops', String(operationsMax)],
      ...['--quota-backend-bytes', String(storeMaxBytes)],
    ];
    this.#processes[index] = spawn('etcd', flags, { stdio: 'ignore' });
  }

  async kill(index: number): Promise<void> {
    const child = this.#processes[index];
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  /** Returns the client URL of a server. */
  clientUrl(index: number): string {
    return `http://127.0.0.1:${this.#ports[index]}`;
  }

  leader(): Promise<number> {
    return until('etcd to elect a leader', async () => {
      for (const index of this.indexes) {
        const { leader, header } = (await etcdStatus(this.clientUrl(index))) ?? {};
        // Wrapped in an object so that index 0 is not mistaken for "no result".
        if (leader !== undefined && leader === header?.member_id) return { place: index };
      }
      return undefined;
    }).then(({ place: index }) => index);
  }

  /** Waits until every server is running and knows the leader. */
  async waitUntilHealthy(): Promise<void> {
    for (const index of this.indexes) {
      await until(`etcd server ${index} to know the leader`, async () => {
        const { leader = '0' } = (await etcdStatus(this.clientUrl(index))) ?? {};
        return leader !== '0';
      });
    }
  }

  async stop(): Promise<void> {
    for (const index of this.indexes) await this.kill(index);
    rmSync(this.#folder, { recursive: true });
  }

  #peerUrl(index: number): string {
    return `http://127.0.0.1:${this.#ports[this.#ports.length / 2 + index]}`;
  }
}
