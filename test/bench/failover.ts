import { setTimeout as wait } from 'node:timers/promises';
import { percentile } from '../../src/cli/tools/evaluation/verdict.ts';
import { etcdStatus } from '../fixtures/etcd.ts';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { EtcdServers } from './etcd-servers.ts';
import { print, told } from './measured.ts';

/*
 * `npm run bench -- failover 20 [etcd]`: repeatedly kills the leader, suspends it or transfers
 * leadership while a put is sent every 20 ms. Reports the longest gap between acknowledgements.
 */

/** SIGSTOP acts like a network partition: the process neither responds nor refuses connections. */
const faults = ['kill -9', 'SIGSTOP', 'transfer'] as const;
type Fault = (typeof faults)[number];

/** A cluster whose leader the benchmark removes. */
type Victim = {
  readonly name: string;
  /** Sends one put and resolves to true if it is acknowledged. */
  put(): Promise<boolean>;
  depose(fault: Fault): Promise<void>;
  /** Restores the old leader and waits until the cluster is healthy. */
  heal(fault: Fault): Promise<void>;
  stop(): Promise<void>;
};

const tryEveryMs = 20;
const tryTimeoutMs = 10_000;
/**
 * Settling time around a fault. An acknowledgement sent just before the fault may arrive after it.
 */
const calmMs = 500;

async function startOurs(timing: 'default' | 'fast'): Promise<Victim> {
  const owner = new Owner();
  const cluster = await TestCluster.start(owner, { timing });
  let deposed = '';
  return {
    name: `gossip-raft, ${timing}`,
    put: () => isDone(`${cluster.url}/put_all`, [{ text: 'x' }]),
    depose: async fault => {
      deposed = await cluster.leader();
      if (fault === 'kill -9') await cluster.kill(deposed);
      else if (fault === 'SIGSTOP') cluster.signal(deposed, fault);
      else await handOver(`${cluster.url}/v1/leader/transfer`, {});
    },
    heal: async fault => {
      if (fault === 'kill -9') cluster.startServer(deposed);
      else cluster.signal(deposed, 'SIGCONT');
      await cluster.reaches('GREEN');
    },
    stop: () => owner.end(),
  };
}

async function startEtcd(): Promise<Victim> {
  const servers = await EtcdServers.start();
  let [deposed, turn] = [-1, 0];
  return {
    name: 'etcd',
    put: () => {
      // This favours etcd: its clients avoid the failed server immediately.
      const living = [0, 1, 2].filter(place => place !== deposed);
      turn += 1;
      const url = servers.urlOf(living[turn % living.length] ?? 0);
      return isDone(`${url}/v3/kv/put`, { key: 'eA==', value: 'eA==' });
    },
    depose: async fault => {
      deposed = await servers.leader();
      if (fault === 'kill -9') await servers.kill(deposed);
      else if (fault === 'SIGSTOP') servers.processes[deposed]?.kill(fault);
      else {
        const next = await etcdStatus(servers.urlOf((deposed + 1) % servers.places.length));
        const url = `${servers.urlOf(deposed)}/v3/maintenance/transfer-leadership`;
        await handOver(url, { targetID: next?.header.member_id });
      }
    },
    heal: async fault => {
      if (fault === 'kill -9') servers.startServer(deposed);
      else servers.processes[deposed]?.kill('SIGCONT');
      await servers.areWell();
      deposed = -1;
    },
    stop: () => servers.stop(),
  };
}

async function handOver(url: string, body: object): Promise<void> {
  await until('the leadership transfer', () => isDone(url, body));
}

async function isDone(url: string, body: object): Promise<boolean> {
  const answer = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(tryTimeoutMs),
  }).catch(() => undefined);
  // Consume the body so that the connection can be reused.
  await answer?.text().catch(() => undefined);
  return answer?.ok === true;
}

/** The longest time without an acknowledged put around a fault, in milliseconds. */
async function gapAround(victim: Victim, fault: Fault): Promise<number> {
  const ackedAtMs: number[] = [];
  const attempt = async (): Promise<void> => {
    if (await victim.put()) ackedAtMs.push(performance.now());
  };
  const tries = new Set<Promise<void>>();
  const timer = setInterval(() => {
    const one: Promise<void> = attempt().finally(() => tries.delete(one));
    tries.add(one);
  }, tryEveryMs);
  try {
    await until('the first acknowledged put', () => ackedAtMs.length > 0);
    // Inject the fault at a random point in the heartbeat interval.
    await wait(calmMs + Math.random() * calmMs);
    const firstTold = ackedAtMs.length - 1;
    await victim.depose(fault);
    const deposedAtMs = performance.now();
    const isOver = (): boolean => (ackedAtMs.at(-1) ?? 0) > deposedAtMs + calmMs / 5;
    await until('a put after the fault', isOver);
    const told = ackedAtMs.slice(firstTold);
    return Math.max(...told.slice(1).map((atMs, place) => atMs - (told[place] ?? atMs)));
  } finally {
    clearInterval(timer);
    await Promise.all(tries);
  }
}

async function measure(victims: readonly Victim[], fault: Fault, count: number): Promise<void> {
  const gapsMs = new Map(victims.map(victim => [victim, [] as number[]]));
  for (let round = 0; round < count; round += 1) {
    for (const [victim, gaps] of gapsMs) {
      gaps.push(await gapAround(victim, fault));
      await victim.heal(fault);
    }
  }
  for (const [{ name }, gaps] of gapsMs) {
    const sorted = gaps.toSorted((a, b) => a - b);
    const p99 = percentile(sorted, 99).toFixed(0);
    print(`${name}: ${fault} to the next put`, `${told(gaps, 0)} ms, p99 ${p99} ms`);
  }
}

/** @param peer `etcd` alternates with an etcd cluster; `fast` uses the fast timing profile. */
export async function benchFailover(countText = '20', peer?: string): Promise<void> {
  const victims: Victim[] = [];
  try {
    victims.push(await startOurs(peer === 'fast' ? 'fast' : 'default'));
    if (peer === 'etcd') victims.push(await startEtcd());
    for (const fault of faults) await measure(victims, fault, Number(countText));
  } finally {
    for (const victim of victims) await victim.stop();
  }
}
