import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { encodeNodeStatus } from '../../../src/host/services/node-status.ts';
import { keepAliveMarginMs } from '../../../src/machines/leases/lease-table.ts';
import type { ServicesState } from '../../../src/machines/services/state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { defaultUnit, nodeStatus } from '../../fixtures/services-harness.ts';
import { addJob, claimJob, findJob, grantLease, hasLease } from './operations.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

/** With this election timeout, the leader outlasts every stall here. */
const patientTimeoutMs = 30_000;

/** Sends a keep-alive, which waits while the leader is stalled. */
function keepAlive({ leader }: ScriptedCluster, lease: number): void {
  const readOptions = { consistency: 'lease', maxStalenessMs: 0, minIndex: 0 } as const;
  const query = { leases: [lease] };
  leader.endpoint.query({ name: 'leases.keepAlive', query, readOptions }, () => undefined);
}

function renewJob(cluster: ScriptedCluster, id: string): void {
  const token = findJob(cluster, id)?.run.token ?? 0;
  cluster.send({
    op: 'jobs.settle',
    words: [{ type: 'heartbeat', id, token, progress: undefined }],
  });
}

/** Deploys a service on one server that has an agent and on a second node that then goes silent. */
async function startWithSilentNode(): Promise<ScriptedCluster> {
  const cluster = await ScriptedCluster.start(1, patientTimeoutMs);
  cluster.every(500, () => cluster.process.runIfAlive(() => reportStatus(cluster)));
  const nodes = [{ name: 'silent', incarnation: 1, sequence: 1, standing: nodeStatus }];
  await cluster.write(
    { op: 'services.renew', nodes, leader: 'n0', isFirst: false },
    { op: 'services.deploy', name: 'shop', source: encodeUtf8(''), by: 'a', units: [defaultUnit] },
  );
  return cluster;
}

const reportStatus = ({ process }: ScriptedCluster): void =>
  process.host.host.dispatch({
    type: 'note',
    note: encodeNodeStatus({ ...nodeStatus, shownEpoch: Math.floor(process.host.host.now()) }),
  });

const isLost = ({ state }: ScriptedCluster, node: string): boolean =>
  (state.states['services'] as ServicesState).nodes.get(node)?.isLost === true;

function assertBetween(actualMs: number, minMs: number, maxMs: number): void {
  assert.ok(
    actualMs >= minMs && actualMs <= maxMs,
    `${actualMs} ms, expected ${minMs} to ${maxMs}`,
  );
}

export const stallCases: readonly Case[] = [
  {
    title: 'recurring short stalls extend a dead holder’s lease and job lease only by their length',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(addJob('a'), claimJob('a', 10_000));
      const lease = await grantLease(cluster, 10_000);
      // Short leases keep the expiry timer busy, so that it notices every stall.
      cluster.every(50, () => cluster.send({ op: 'leases.grant', ttlMs: 500 }));
      cluster.every(900, () => cluster.stall(200));
      assertBetween(await cluster.wait(20_000, () => !hasLease(cluster, lease)), 9900, 10_700);
      await cluster.wait(200);
      assert.notEqual(findJob(cluster, 'a')?.state, 'claimed');
    },
  },
  {
    title: 'a lease and a job lease survive when their renewals wait behind a long stall',
    run: async () => {
      const cluster = await ScriptedCluster.start(1, patientTimeoutMs);
      await cluster.write(addJob('a'), claimJob('a', 3000), addJob('b'), claimJob('b', 3000));
      const [live, dead] = [await grantLease(cluster, 3000), await grantLease(cluster, 3000)];
      await cluster.wait(1000);
      cluster.stall(10_000);
      // The leader runs its overdue timers before it reads these.
      await cluster.wait(9000);
      keepAlive(cluster, live);
      renewJob(cluster, 'a');
      await cluster.wait(1000 + 2500);
      assert.deepEqual([hasLease(cluster, live), hasLease(cluster, dead)], [true, false]);
      assert.equal(findJob(cluster, 'a')?.state, 'claimed');
      assert.notEqual(findJob(cluster, 'b')?.state, 'claimed');
      assertBetween(cluster.wallMs - cluster.state.clock.wallMs, 0, 2500);
    },
  },
  {
    title: 'a job lease survives when its renewal is handled before the timers after a stall',
    run: async () => {
      const cluster = await ScriptedCluster.start(1, patientTimeoutMs);
      await cluster.write(addJob('a'), claimJob('a', 3000));
      cluster.stall(10_000);
      renewJob(cluster, 'a');
      await cluster.wait(10_000 + 2500);
      assert.equal(findJob(cluster, 'a')?.state, 'claimed');
    },
  },
  {
    title: 'a lease survives a stall that begins just before its keep-alive and its deadline',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      const lease = await grantLease(cluster, 3000);
      await cluster.wait(2970);
      cluster.stall(300);
      await cluster.wait(320);
      keepAlive(cluster, lease);
      await cluster.wait(2000);
      assert.ok(hasLease(cluster, lease));
    },
  },
  {
    title: 'a job lease survives a short stall during which it would have ended',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(addJob('a'), claimJob('a', 3000));
      await cluster.wait(2700);
      cluster.stall(600);
      await cluster.wait(620);
      renewJob(cluster, 'a');
      await cluster.wait(2000);
      assert.equal(findJob(cluster, 'a')?.state, 'claimed');
    },
  },
  {
    title: 'a lease continues where it was when a stall ends the leader’s term',
    run: async () => {
      const cluster = await ScriptedCluster.start(1);
      const { leader } = cluster;
      const lease = await grantLease(cluster, 8000);
      await cluster.wait(2000);
      cluster.stall(10_000);
      cluster.send();
      await cluster.wait(10_200);
      await cluster.wait(5000, () => leader.isLeader);
      assertBetween(await cluster.wait(20_000, () => !hasLease(cluster, lease)), 5500, 7200);
    },
  },
  {
    title: 'stalls do not add up in long TTLs and delays',
    run: async () => {
      const cluster = await ScriptedCluster.start(1);
      await cluster.write(addJob('late', { delayMs: 30_000 }), addJob('a'), claimJob('a', 60_000));
      const lease = await grantLease(cluster, 30_000);
      cluster.every(1000, () => cluster.stall(500));
      const isOver = () => !hasLease(cluster, lease) && findJob(cluster, 'late')?.state === 'ready';
      assertBetween(await cluster.wait(60_000, isOver), 29_900, 32_000);
    },
  },
  {
    title: 'a silent node is declared lost although the leader stalls again and again',
    run: async () => {
      const cluster = await startWithSilentNode();
      cluster.every(7000, () => cluster.stall(4000));
      assertBetween(await cluster.wait(60_000, () => isLost(cluster, 'silent')), 11_000, 20_500);
      assert.ok(!isLost(cluster, 'n0'));
    },
  },
  {
    title: 'a stall that outlasts the grace period does not by itself make a node lost',
    run: async () => {
      const cluster = await startWithSilentNode();
      await cluster.wait(1000);
      cluster.stall(20_000);
      assertBetween(await cluster.wait(60_000, () => isLost(cluster, 'silent')), 26_000, 28_500);
    },
  },
  {
    title: 'a dead holder’s lease and job lease end although the leader changes again and again',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(addJob('a'), claimJob('a', 10_000));
      const [unused, used] = [await grantLease(cluster, 10_000), await grantLease(cluster, 10_000)];
      keepAlive(cluster, used);
      cluster.every(3500, () => cluster.leader.transferLeadership());
      await cluster.wait(15_000);
      assert.ok(!hasLease(cluster, unused));
      assert.notEqual(findJob(cluster, 'a')?.state, 'claimed');
      await cluster.wait(1.2 * keepAliveMarginMs + 1000);
      assert.ok(!hasLease(cluster, used));
    },
  },
];
