import { setTimeout as wait } from 'node:timers/promises';
import { percentile } from '../../src/cli/tools/evaluation/trial-result.ts';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { etcdStatus } from '../fixtures/etcd.ts';
import { EtcdServers } from '../fixtures/etcd-servers.ts';
import { missingEtcd } from '../fixtures/installed-programs.ts';
import { buildRelease, type Release } from '../fixtures/release-build.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { formatMedian, print } from './measure.ts';

/*
 * `npm run bench -- failover 20 [etcd]`: repeatedly kills the leader, suspends it or transfers
 * leadership while a put is sent every 20 ms. Reports the longest gap between acknowledgements.
 */

/** SIGSTOP acts like a network partition: the process neither responds nor refuses connections. */
export const faults = ['kill -9', 'SIGSTOP', 'transfer'] as const;
type Fault = (typeof faults)[number];

/** A cluster whose leader the benchmark removes. */
export type FailoverTarget = {
  readonly name: string;
  /** Sends one put and resolves to true if it is acknowledged. */
  put(): Promise<boolean>;
  depose(fault: Fault): Promise<void>;
  /** Restores the old leader and waits until the cluster is healthy. */
  heal(fault: Fault): Promise<void>;
  stop(): Promise<void>;
};

const putIntervalMs = 20;
const putTimeoutMs = 10_000;
/**
 * Time to wait before and after a fault, because an acknowledgement sent just before the fault may
 * arrive after it.
 */
const settleMs = 500;

/** Starts this build, or a release. */
export async function startGossipRaft(
  timing: 'default' | 'fast',
  release?: Release,
): Promise<FailoverTarget> {
  const scope = new TeardownScope();
  const program = release && buildRelease(release).main;
  const cluster = await TestCluster.start(scope, { timing }, program);
  let oldLeader = '';
  return {
    name: release ?? `gossip-raft, ${timing}`,
    put: () => tryPost(`${cluster.url}/put_all`, [{ text: 'x' }]),
    depose: async fault => {
      oldLeader = await cluster.leader();
      if (fault === 'kill -9') await cluster.kill(oldLeader);
      else if (fault === 'SIGSTOP') cluster.signal(oldLeader, fault);
      else await transferLeadership(`${cluster.url}/v1/leader/transfer`, {});
    },
    heal: async fault => {
      if (fault === 'kill -9') cluster.startServer(oldLeader, [], program);
      else cluster.signal(oldLeader, 'SIGCONT');
      await cluster.waitForHealth('GREEN');
    },
    stop: () => scope.end(),
  };
}

async function startEtcd(): Promise<FailoverTarget> {
  const servers = await EtcdServers.start();
  let [oldLeader, requestCount] = [-1, 0];
  return {
    name: 'etcd',
    put: () => {
      // This favours etcd: its clients avoid the failed server immediately.
      const available = [0, 1, 2].filter(index => index !== oldLeader);
      requestCount += 1;
      const url = servers.clientUrl(available[requestCount % available.length] ?? 0);
      return tryPost(`${url}/v3/kv/put`, { key: 'eA==', value: 'eA==' });
    },
    depose: async fault => {
      oldLeader = await servers.leader();
      if (fault === 'kill -9') await servers.kill(oldLeader);
      else if (fault === 'SIGSTOP') servers.processes[oldLeader]?.kill(fault);
      else {
        const survivorStatus = await etcdStatus(
          servers.clientUrl((oldLeader + 1) % servers.indexes.length),
        );
        const url = `${servers.clientUrl(oldLeader)}/v3/maintenance/transfer-leadership`;
        await transferLeadership(url, { targetID: survivorStatus?.header.member_id });
      }
    },
    heal: async fault => {
      if (fault === 'kill -9') servers.startServer(oldLeader);
      else servers.processes[oldLeader]?.kill('SIGCONT');
      await servers.waitUntilHealthy();
      oldLeader = -1;
    },
    stop: () => servers.stop(),
  };
}

async function transferLeadership(url: string, body: object): Promise<void> {
  await until('the leadership transfer', () => tryPost(url, body));
}

async function tryPost(url: string, body: object): Promise<boolean> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(putTimeoutMs),
  }).catch(() => undefined);
  // Consume the body so that the connection can be reused.
  await response?.text().catch(() => undefined);
  return response?.ok === true;
}

/** The longest time without an acknowledged put around a fault, in milliseconds. */
export async function measureWriteGap(target: FailoverTarget, fault: Fault): Promise<number> {
  const ackedAtMs: number[] = [];
  const attempt = async (): Promise<void> => {
    if (await target.put()) ackedAtMs.push(performance.now());
  };
  const inFlight = new Set<Promise<void>>();
  const timer = setInterval(() => {
    const request: Promise<void> = attempt().finally(() => inFlight.delete(request));
    inFlight.add(request);
  }, putIntervalMs);
  try {
    await until('the first acknowledged put', () => ackedAtMs.length > 0);
    // Inject the fault at a random point in the heartbeat interval.
    await wait(settleMs + Math.random() * settleMs);
    const lastAckBeforeFault = ackedAtMs.length - 1;
    await target.depose(fault);
    const deposedAtMs = performance.now();
    const hasRecovered = (): boolean => (ackedAtMs.at(-1) ?? 0) > deposedAtMs + settleMs / 5;
    await until('a put after the fault', hasRecovered);
    const ackTimesMs = ackedAtMs.slice(lastAckBeforeFault);
    return Math.max(
      ...ackTimesMs.slice(1).map((atMs, index) => atMs - (ackTimesMs[index] ?? atMs)),
    );
  } finally {
    clearInterval(timer);
    await Promise.all(inFlight);
  }
}

async function measure(
  targets: readonly FailoverTarget[],
  fault: Fault,
  count: number,
): Promise<void> {
  const gapsMs = new Map(targets.map(target => [target, [] as number[]]));
  for (let round = 0; round < count; round += 1) {
    for (const [target, gaps] of gapsMs) {
      gaps.push(await measureWriteGap(target, fault));
      await target.heal(fault);
    }
  }
  for (const [{ name }, gaps] of gapsMs) {
    const sorted = gaps.toSorted((a, b) => a - b);
    const p99 = percentile(sorted, 99).toFixed(0);
    print(`${name}: ${fault} to the next put`, `${formatMedian(gaps, 0)} ms, p99 ${p99} ms`);
  }
}

/** @param peer `etcd` alternates with an etcd cluster; `fast` uses the fast timing profile. */
export async function benchFailover(countText = '20', peer?: string): Promise<void> {
  const missing = peer === 'etcd' ? missingEtcd() : undefined;
  if (missing !== undefined) throw new StartupError(missing);
  const targets: FailoverTarget[] = [];
  try {
    targets.push(await startGossipRaft(peer === 'fast' ? 'fast' : 'default'));
    if (peer === 'etcd') targets.push(await startEtcd());
    for (const fault of faults) await measure(targets, fault, Number(countText));
  } finally {
    for (const target of targets) await target.stop();
  }
}
