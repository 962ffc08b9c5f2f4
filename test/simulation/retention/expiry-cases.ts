import assert from 'node:assert/strict';
import { firstRetainedSeq, getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { findMajorityTime } from '../../../src/host/retention/majority.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import type { Case } from '../../fixtures/cases.ts';
import { put } from '../../host/core/stream-cases.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';

const dayMs = 86_400_000;

/** Three voters and a non-voter with equal clocks, and an age limit in days for each. */
async function start(...limits: (number | undefined)[]) {
  const cluster = await SimulatedCluster.start({ voters: 3, nonVoters: 1 }, ({ servers }) => {
    for (const [at, server] of servers.entries())
      server.journalLimits = { maxBytes: undefined, maxAgeMs: limits[at] && limits[at] * dayMs };
  });
  const getProcess = ({ process }: SimulatedServer) => process ?? assert.fail();
  for (const server of cluster.servers)
    server.setWallClock(1e12 - getProcess(server).host.host.wallNow());
  const settle = async () => {
    for (let step = 0; step < 80; step += 1) {
      cluster.env.flushPromises();
      await cluster.run(100);
    }
  };
  await settle();
  const leader = cluster.get(cluster.leader.identity.id);
  async function propose(command: Command, onApplied?: () => void) {
    let index = 0;
    const { requests } = getProcess(leader).host;
    requests.propose([encodeCommand(command)], result => {
      const position = result.type === 'appended' ? result.position : assert.fail();
      index = position.index;
      if (onApplied !== undefined) requests.appliedAt(position, onApplied);
    });
    await settle();
    return index;
  }
  async function transact(success: Operation[], onApplied?: () => void) {
    const session = await propose({ type: 'openSession', nonce: `${cluster.nowMs}` });
    const transaction = { compare: [], success, failure: [] };
    const items = [{ sequence: 1, idempotency: undefined, transaction }];
    await propose({ type: 'transact', session, ackedBelow: 1, items }, onApplied);
  }
  return {
    cluster,
    leader,
    run: (...success: Operation[]) => transact(success),
    append: (onApplied?: () => void) =>
      transact([put(undefined, { batchId: `${cluster.nowMs}` })], onApplied),
    listStreams: () =>
      cluster.servers
        .map(server => getJournalState(getProcess(server).host.applyLoop.state))
        .map(({ streams }) => [...streams.values()].map(({ name }) => name).join()),
    async advance(days: number, servers = cluster.servers) {
      for (const server of servers) server.setWallClock(days * dayMs);
      await settle();
    },
    listFirstKept: () =>
      cluster.servers
        .map(getProcess)
        .map(({ host, archive }) => firstRetainedSeq({ state: host.applyLoop.state, archive })),
  };
}

export const expiryCases: readonly Case[] = [
  {
    title: "every server keeps a rule's entries beyond the age limit, until the rule is removed",
    async run() {
      const { run, advance, listStreams, listFirstKept } = await start(7, 7, 7, 7);
      const rule = { op: 'journal.setRule', prefix: 'orders/' } as const;
      await run({ ...rule, maxAgeMs: 3650 * dayMs }, put('orders/1'), put('logs'));
      await advance(8);
      assert.deepEqual([listStreams(), listFirstKept()], [Array(4).fill('orders/1'), [1, 1, 1, 1]]);
      await run({ ...rule, maxAgeMs: undefined });
      assert.deepEqual([listStreams(), listFirstKept()], [Array(4).fill(''), [2, 2, 2, 2]]);
    },
  },
  ...[365, 20, -365].map(days => ({
    title: `entries expire on time although the leader's clock was off by ${days} days`,
    async run() {
      const { leader, append, advance, listFirstKept } = await start(30, 30, 30, 30);
      if (days > 0) await append();
      await advance(days, [leader]);
      await append();
      await advance(-days, [leader]);
      await append();
      await advance(29);
      assert.deepEqual(listFirstKept(), [1, 1, 1, 1]);
      await advance(2);
      assert.deepEqual(listFirstKept(), Array(4).fill(days > 0 ? 4 : 3));
    },
  })),
  {
    title: 'entries expire on time although their leader had a slow clock and was then cut off',
    async run() {
      const { cluster, leader, append, advance, listFirstKept } = await start(30, 30, 30, 30);
      await advance(-365, [leader]);
      await append(() => {
        for (const { id } of cluster.servers) cluster.cut(leader.id, id);
      });
      assert.equal(leader.isLeader, false);
      for (const { id } of cluster.servers) cluster.heal(leader.id, id);
      await advance(365, [leader]);
      await advance(29);
      assert.deepEqual(listFirstKept(), [1, 1, 1, 1]);
      await advance(2);
      assert.deepEqual(listFirstKept(), [2, 2, 2, 2]);
    },
  },
  {
    title: 'entries expire on time although their leader had a slow clock and knew no other',
    async run() {
      const { leader, append, advance, listFirstKept } = await start(30, 30, 30, 30);
      const view = leader.process?.host.host.view() ?? assert.fail();
      const { memberClocks } = view;
      view.memberClocks = () => [];
      await advance(-365, [leader]);
      await append();
      view.memberClocks = memberClocks;
      await advance(0);
      await advance(29);
      assert.deepEqual(listFirstKept(), [1, 1, 1, 1]);
      await advance(2);
      assert.deepEqual(listFirstKept(), [2, 2, 2, 2]);
    },
  },
  {
    title: 'a leader that has just started knows the time of a majority at its election',
    async run() {
      const cluster = SimulatedCluster.create({ voters: 3 });
      for (const server of cluster.servers) {
        server.setWallClock(1e12 - server.clock.wallAt(0) - (server.id === 'n0' ? dayMs : 0));
        server.start();
      }
      const leader = cluster.get('n0');
      assert.ok(await cluster.run(900, () => leader.isLeader));
      const time = findMajorityTime(leader.process?.host.host ?? assert.fail());
      assert.equal(Math.round((time?.latestMs ?? 0) / 10_000), 1e8);
    },
  },
  {
    title: 'a leader with a slow clock leaves a reserved index to its proposal',
    async run() {
      const { cluster, leader, advance } = await start();
      const { host, requests } = leader.process?.host ?? assert.fail();
      const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });
      await advance(-365, [leader]);
      await cluster.run(20_000);
      const ends: number[] = [host.view().lastIndex];
      requests.withNextIndex(() => {
        ends.push(host.view().lastIndex);
        // The advance date runs out while a custom machine works.
        const { now } = host;
        host.now = () => (now.call(host) + 11_000) as ReturnType<typeof now>;
        requests.propose([tick], () => ends.push(host.view().lastIndex));
        host.now = now;
      });
      const [before = 0] = ends;
      assert.deepEqual(ends, [before, before + 1, before + 2]);
    },
  },
  ...[
    [1, 30, undefined, 1],
    [undefined, 1, 30, 1],
    [30, undefined, 1, 1],
  ].map(limits => ({
    title: `with the limits ${JSON.stringify(limits)}, a server drops only what it and a majority allow`,
    async run() {
      const { append, advance, listFirstKept } = await start(...limits);
      await append();
      await advance(29);
      assert.deepEqual(listFirstKept(), [1, 1, 1, 1]);
      await advance(2);
      assert.deepEqual(
        listFirstKept(),
        limits.map(days => (days === undefined ? 1 : 2)),
      );
    },
  })),
];
