import assert from 'node:assert/strict';
import { firstRetainedSeq } from '../../../src/host/journal/journal-reader.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import type { Case } from '../../fixtures/cases.ts';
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
  async function propose(command: Command) {
    let index = 0;
    getProcess(leader).host.requests.propose([encodeCommand(command)], result => {
      index = result.type === 'appended' ? result.position.index : assert.fail();
    });
    await settle();
    return index;
  }
  return {
    leader,
    async append() {
      const batch = { batchId: `${cluster.nowMs}`, count: 1, data: Buffer.from('[{}]') };
      const transaction = singleOperation({ op: 'journal.append', ...batch });
      const session = await propose({ type: 'openSession', nonce: batch.batchId });
      await propose({
        type: 'transact',
        session,
        ackedBelow: 1,
        items: [{ sequence: 1, idempotency: undefined, transaction }],
      });
    },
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
