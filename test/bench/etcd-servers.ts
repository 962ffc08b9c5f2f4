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
    for (const place of servers.places) servers.startServer(place);
    return servers;
  }

  get places(): readonly number[] {
    return Array.from({ length: this.#ports.length / 2 }, (_, place) => place);
  }

  get processes(): readonly ChildProcess[] {
    return this.#processes;
  }

  startServer(place: number): void {
    const servers = this.places.map(one => ({
      clientUrl: this.urlOf(one),
      peerUrl: this.#peerUrlOf(one),
    }));
    const flags = [
      ...etcdFlags(place, servers, join(this.#folder, `e${place}`)),
      ...['--log-level', 'error', '--max-txn-ops', String(operationsMax)],
      ...['--quota-backend-bytes', String(storeMaxBytes)],
    ];
    this.#processes[place] = spawn('etcd', flags, { stdio: 'ignore' });
  }

  async kill(place: number): Promise<void> {
    const child = this.#processes[place];
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  /** Returns the client URL of a server. */
  urlOf(place: number): string {
    return `http://127.0.0.1:${this.#ports[place]}`;
  }

  leader(): Promise<number> {
    return until('etcd to elect a leader', async () => {
      for (const place of this.places) {
        const { leader, header } = (await etcdStatus(this.urlOf(place))) ?? {};
        // Wrapped in an object so that index 0 is not mistaken for "no result".
        if (leader !== undefined && leader === header?.member_id) return { place };
      }
      return undefined;
    }).then(({ place }) => place);
  }

  /** Waits until every server is running and knows the leader. */
  async areWell(): Promise<void> {
    for (const place of this.places) {
      await until(`etcd server ${place} to know the leader`, async () => {
        const { leader = '0' } = (await etcdStatus(this.urlOf(place))) ?? {};
        return leader !== '0';
      });
    }
  }

  async stop(): Promise<void> {
    for (const place of this.places) await this.kill(place);
    rmSync(this.#folder, { recursive: true });
  }

  #peerUrlOf(place: number): string {
    return `http://127.0.0.1:${this.#ports[this.#ports.length / 2 + place]}`;
  }
}
