import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { checkIsolation } from '../fixtures/namespaces.ts';
import { inNamespace } from '../partitions/network.ts';

/*
 * Sites named a to d, joined by links with a delay, a rate and a loss. Each host has a network
 * namespace, so TCP is real. Use it only under `runIsolated` or `testIsolated`.
 */

export type Scope = { teardown(run: () => Promise<void>): void };
export type LinkSettings = {
  readonly roundTripMs: number;
  readonly mbitPerSecond?: number;
  /** The share of packets that are dropped. */
  readonly loss?: number;
};
/** The round trips between pairs of sites, such as `ab`. */
export type RoundTrips = Readonly<Record<string, number>>;

export const zoneRoundTrips: RoundTrips = { ab: 1, bc: 1, ac: 1 };
export const regionRoundTrips: RoundTrips = { ab: 30, bc: 70, ac: 140 };

export type Host = {
  readonly id: string;
  readonly site: string;
  readonly address: string;
  /** Starts a program, whose output goes to `ID.log` in the network's folder. */
  run(command: readonly string[]): void;
  /** Sends a signal to that program, and waits for it to exit. */
  stop(signal?: NodeJS.Signals): Promise<void>;
};

const sites = [...'abcd'];
/** This process is host 1 of every site. */
const ownHost = 1;
const toAddress = (site: string, host: number): string => `10.78.${sites.indexOf(site)}.${host}`;

const runIp = (lines: readonly string[], flags: readonly string[] = []): void =>
  void execFileSync('ip', [...flags, '-batch', '-'], { input: lines.join('\n') });

const bringUp = (host: number, addresses: readonly string[]): string[] => [
  `link set tun${host} up txqueuelen 20000`,
  ...addresses.map(address => `address add ${address}/32 dev tun${host}`),
];

async function stopChild(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child?.kill(signal)) await once(child, 'exit');
}

/** Returns why this machine cannot create the network, if it cannot. */
export const checkNetwork = async (): Promise<string | undefined> =>
  existsSync('/dev/net/tun') ? await checkIsolation(['cc', 'ip', 'nsenter']) : 'no TUN devices';

export class Network {
  /** A temporary working directory for the hosts' programs. */
  readonly folder = mkdtempSync(join(tmpdir(), 'regions-'));
  readonly #hosts: Host[] = [];
  readonly #router: ChildProcess;
  readonly #replies: AsyncIterator<string>;

  private constructor() {
    const program = join(this.folder, 'router');
    execFileSync('cc', ['-O2', '-Wall', '-o', program, 'test/regions/router.c']);
    // The priority keeps the delays exact on busy cores.
    const router = spawn('nice', ['-n', '-10', program], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#router = router;
    this.#replies = createInterface({ input: router.stdout })[Symbol.asyncIterator]();
  }

  static async create(scope: Scope, roundTrips: RoundTrips): Promise<Network> {
    const network = new Network();
    scope.teardown(() => network.#close());
    for (const site of sites)
      await network.setLink(site + site, { roundTripMs: 0, mbitPerSecond: 100_000 });
    await network.setRoundTrips(roundTrips);
    const addresses = sites.map(site => toAddress(site, ownHost));
    runIp(bringUp(ownHost, addresses));
    network.moveTo(undefined);
    return network;
  }

  /** Sets both directions between two sites. */
  async setLink(pair: string, settings: LinkSettings): Promise<void> {
    const { roundTripMs, mbitPerSecond = 1000, loss = 0 } = settings;
    const [from, to] = [...pair].map(site => sites.indexOf(site));
    for (const ends of [`${from} ${to}`, `${to} ${from}`])
      await this.#command(`link ${ends} ${roundTripMs / 2000} ${mbitPerSecond * 125_000} ${loss}`);
  }

  async setRoundTrips(roundTrips: RoundTrips, loss = 0): Promise<void> {
    for (const [pair, roundTripMs] of Object.entries(roundTrips))
      await this.setLink(pair, { roundTripMs, loss });
  }

  async cut(...pairs: readonly string[]): Promise<void> {
    for (const pair of pairs) await this.setLink(pair, { roundTripMs: 0, loss: 1 });
  }

  /** Makes this process's new connections start in a site, or else in that of their target. */
  moveTo(site: string | undefined): void {
    runIp(
      sites.map(
        target =>
          `route replace ${toAddress(target, 0)}/24 dev tun${ownHost} ` +
          `src ${toAddress(site ?? target, ownHost)} congctl cubic`,
      ),
    );
  }

  /** Returns the IP bytes that pass between sites during `work`, less `idleBytesPerMs`. */
  async countBytes(work: () => Promise<unknown>, idleBytesPerMs = 0): Promise<number> {
    const countAll = async (): Promise<number> =>
      (await this.#command('count')).reduce((sum, bytes) => sum + bytes, 0);
    const [before, startMs] = [await countAll(), performance.now()];
    await work();
    return (await countAll()) - before - idleBytesPerMs * (performance.now() - startMs);
  }

  /** Returns the IP bytes that have left a site so far. */
  async countOutgoingBytes(site: string): Promise<number> {
    return (await this.#command('count'))[sites.indexOf(site)] ?? 0;
  }

  /** Adds the host `nN`, where N counts from 0. */
  addHost(site: string): Host {
    const [id, number] = [`n${this.#hosts.length}`, ownHost + 1 + this.#hosts.length];
    const address = toAddress(site, number);
    runIp([`netns add ${id}`, `link set tun${number} netns ${id}`]);
    const route = `route add 10.78.0.0/16 dev tun${number} congctl cubic`;
    runIp(['link set lo up', ...bringUp(number, [address]), route], ['-netns', id]);
    let child: ChildProcess | undefined;
    const run = (command: readonly string[]): void => {
      const log = openSync(join(this.folder, `${id}.log`), 'a');
      child = spawn(...inNamespace(id, command), { cwd: this.folder, stdio: ['ignore', log, log] });
    };
    const host: Host = {
      id,
      site,
      address,
      run,
      stop: (signal = 'SIGKILL') => stopChild(child, signal),
    };
    this.#hosts.push(host);
    return host;
  }

  async #command(line: string): Promise<number[]> {
    this.#router.stdin?.write(`${line}\n`);
    const { done, value } = await this.#replies.next();
    if (done) throw new Error('the router has exited');
    return value.trim().split(' ').map(Number);
  }

  async #close(): Promise<void> {
    await Promise.all(this.#hosts.map(host => host.stop()));
    await stopChild(this.#router, 'SIGKILL');
    runIp(this.#hosts.map(({ id }) => `netns delete ${id}`));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
