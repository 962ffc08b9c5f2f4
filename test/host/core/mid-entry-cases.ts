import assert from 'node:assert/strict';
import { rowsPerStep } from '../../../src/common/steps.ts';
import { MachineWatch } from '../../../src/host/core/machine-watch.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import type { KeysState } from '../../../src/machines/kv/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { captureState } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { ReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJobOperation, incrementKey, putKey } from '../../fixtures/commands.ts';
import { claimRequest } from '../jobs/fake-leader.ts';
import { ScriptedCluster } from '../time/scripted-cluster.ts';

const addJob = addJobOperation('1');
/** Aborts their transaction, because the value is no number. */
const abort = [putKey('text', 'a'), incrementKey('text')];
const getTable = ({ states }: ReplicatedState) => (states['jobs'] as JobsState).table;
const countKeys = ({ states }: ReplicatedState) => (states['keys'] as KeysState).keys.size;

/** Returns a cluster whose leader pauses after every step of an entry. */
async function startCluster(): Promise<ScriptedCluster> {
  const cluster = await ScriptedCluster.start();
  const { timers } = cluster.process.host;
  const { slice } = timers;
  timers.slice = (maxMs, scope) => (scope === 'entry' ? () => true : slice(maxMs));
  return cluster;
}

/** Proposes an entry, and returns when the leader has paused in it with `isReached` true. */
async function pauseIn(
  cluster: ScriptedCluster,
  operations: readonly Operation[],
  isReached = (): boolean => getTable(cluster.state).size > 0,
): Promise<void> {
  cluster.send(...operations);
  await cluster.wait(1000, () => cluster.state.isMidEntry && isReached());
  assert.ok(cluster.state.isMidEntry && isReached(), 'the entry did not pause');
}

const finishEntry = (cluster: ScriptedCluster) => cluster.wait(500);

const readCases = (['local', 'bounded', 'lease', 'quorum'] as const).map(
  (consistency): Case => ({
    title: `a ${consistency} read in the middle of an entry does not see a job that is then undone`,
    run: async () => {
      const cluster = await startCluster();
      await pauseIn(cluster, [addJob, ...abort]);
      const seen: unknown[] = [];
      cluster.process.read(
        { consistency, maxStalenessMs: 5000 },
        () => getTable(cluster.state).size,
        reply => seen.push('value' in reply ? reply.value : reply.refused),
      );
      await finishEntry(cluster);
      assert.deepEqual(seen, [0]);
    },
  }),
);

/** What other code sees of an entry that takes several time slices. */
export const midEntryCases: readonly Case[] = [
  ...readCases,
  {
    title: 'a read in the middle of one large operation waits, and sees none of it if it is undone',
    run: async () => {
      const cluster = await startCluster();
      const jobs = addJob.op === 'jobs.add' ? Array(3 * rowsPerStep).fill(addJob.jobs[0]) : [];
      await pauseIn(cluster, [{ op: 'jobs.add', jobs }, ...abort]);
      assert.equal(getTable(cluster.state).size, rowsPerStep);
      const seen: unknown[] = [];
      cluster.process.read(
        { consistency: 'local', maxStalenessMs: 5000 },
        () => getTable(cluster.state).size,
        reply => seen.push('value' in reply ? reply.value : reply.refused),
      );
      await finishEntry(cluster);
      assert.deepEqual(seen, [0]);
    },
  },
  {
    title: 'undoing many jobs takes several steps, and a read sees none of them',
    run: async () => {
      const cluster = await startCluster();
      const jobs = addJob.op === 'jobs.add' ? Array(3 * rowsPerStep).fill(addJob.jobs[0]) : [];
      let largestSize = 0;
      await pauseIn(cluster, [{ op: 'jobs.add', jobs }, ...abort], () => {
        const { size } = getTable(cluster.state);
        largestSize = Math.max(largestSize, size);
        return size < largestSize;
      });
      assert.equal(getTable(cluster.state).size, 2 * rowsPerStep);
      const seen: number[] = [];
      const read = () => seen.push(getTable(cluster.state).size);
      cluster.process.read({ consistency: 'local', maxStalenessMs: 0 }, read, () => undefined);
      await finishEntry(cluster);
      assert.deepEqual(seen, [0]);
    },
  },
  {
    title: 'the keys and the applied index stay those of the previous entry until an entry ends',
    run: async () => {
      const cluster = await startCluster();
      const { state } = cluster;
      const { appliedIndex } = state;
      const announced: boolean[] = [];
      cluster.process.host.requests.onAdvance(() => announced.push(state.isMidEntry));
      await pauseIn(cluster, [putKey('a', '1'), addJob, putKey('b', '2')]);
      assert.deepEqual([state.appliedIndex, countKeys(state)], [appliedIndex, 0]);
      assert.throws(() => captureState(state), /half-applied/);
      await finishEntry(cluster);
      assert.deepEqual([countKeys(state), getTable(state).size], [2, 1]);
      assert.deepEqual([...new Set(announced)], [false]);
    },
  },
  {
    title: 'a waiting read runs between two entries that both pause',
    run: async () => {
      const cluster = await startCluster();
      const { timers, requests } = cluster.process.host;
      timers.slice = (_, scope) => () => scope === 'entry';
      const operations = [addJob, addJob];
      const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
      // The entries of one proposal commit together, so one time slice can reach both.
      requests.propose([command, command], () => undefined);
      await cluster.wait(1000, () => cluster.state.isMidEntry);
      const seen: number[] = [];
      const read = () => seen.push(getTable(cluster.state).size);
      cluster.process.read({ consistency: 'local', maxStalenessMs: 0 }, read, () => undefined);
      await finishEntry(cluster);
      assert.deepEqual(seen, [2]);
    },
  },
  {
    title: 'a snapshot that is requested in the middle of an entry covers the whole entry',
    run: async () => {
      const cluster = await startCluster();
      await pauseIn(cluster, [addJob, putKey('a', '1')]);
      const { host, snapshotter } = cluster.process.host;
      const index = cluster.state.appliedIndex + 1;
      const outcomes: unknown[] = [];
      const positionAt: Parameters<typeof snapshotter.takeSnapshot>[1] = at => {
        assert.ok(!cluster.state.isMidEntry, 'the snapshot started in the middle of the entry');
        outcomes.push(at);
        return host.view().positionAt(at);
      };
      snapshotter.takeSnapshot(cluster.state, positionAt).catch(error => outcomes.push(error));
      await finishEntry(cluster);
      assert.deepEqual(outcomes, [index]);
    },
  },
  {
    title: 'a worker does not get a claim that the half-applied entry then undoes',
    run: async () => {
      const cluster = await startCluster();
      const request = claimRequest('c');
      const claim = { op: 'jobs.claim', takers: [request] } as const;
      const isClaimed = () => getTable(cluster.state).claimed('c').length > 0;
      await pauseIn(cluster, [addJob, claim, ...abort], isClaimed);
      const responses: string[] = [];
      const connection = cluster.process.host.dispatcher.open({
        claimed: () => responses.push('claimed'),
        empty: () => responses.push('empty'),
        ended: () => responses.push('ended'),
      });
      connection.claim(request);
      connection.stopWaiting('c');
      await finishEntry(cluster);
      assert.deepEqual(responses, ['empty']);
    },
  },
  {
    title: 'a watch reads no changes in the middle of an entry',
    run: async () => {
      const cluster = await startCluster();
      cluster.send(putKey('a', '1'));
      await finishEntry(cluster);
      await pauseIn(cluster, [addJob, ...abort]);
      let sentCount = 0;
      const send = (changes: readonly unknown[]): void => {
        sentCount += changes.length;
      };
      const watch = new MachineWatch(
        { isClosed: false, waitingBytes: 0, send, end: ({ detail }) => assert.fail(detail) },
        {
          state: cluster.state,
          view: () => cluster.process.host.queries.view(),
          encode: change => change,
          continueLater: () => undefined,
        },
        { name: 'keys', filter: { start: '', end: '', puts: true } as never, after: 0 },
      );
      watch.advance();
      assert.equal(sentCount, 0);
      await finishEntry(cluster);
      watch.advance();
      assert.equal(sentCount, 1);
    },
  },
  {
    title: 'a server that stops in the middle of an entry finishes it first',
    run: async () => {
      const cluster = await startCluster();
      await pauseIn(cluster, [addJob, putKey('a', '1')]);
      const { state } = cluster;
      void cluster.process.host.applyLoop.stop();
      await finishEntry(cluster);
      assert.deepEqual([state.isMidEntry, countKeys(state)], [false, 1]);
    },
  },
  {
    title: 'a server that crashes in the middle of an entry applies it once after its restart',
    run: async () => {
      const cluster = await startCluster();
      await pauseIn(cluster, [incrementKey('n'), addJob, addJob]);
      const { leader } = cluster;
      leader.crash(false);
      leader.start();
      await cluster.wait(5000);
      const state = leader.process?.host.applyLoop.state ?? assert.fail('the server is down');
      assert.deepEqual([countKeys(state), getTable(state).size], [1, 2]);
    },
  },
];
