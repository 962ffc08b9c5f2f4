import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { getAuthState } from '../../../src/machines/auth/state.ts';
import { bullmqSlot, getQueueRecord } from '../../../src/machines/bullmq/state.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { currentHistory, findHistoryEnd } from '../../../src/machines/journal/histories.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import { countRemovals } from '../../../src/machines/journal/removals.ts';
import { noLeaseId } from '../../../src/machines/leases/aliases.ts';
import { captureBackup } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { getWatchCursor } from '../../../src/machines/runtime/query.ts';
import {
  machines,
  type Operation,
  type WatchName,
} from '../../../src/machines/runtime/registry.ts';
import {
  chooseBaseIndex,
  createRestoredState,
  describeData,
} from '../../../src/machines/runtime/restored-state.ts';
import { addBullJobs, newBullJob } from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJobOperation, putKey } from '../../fixtures/commands.ts';
import { put } from '../../host/core/stream-cases.ts';
import { createUnit, servers, VolumeHarness } from '../services/volume-harness.ts';
import { append, LogHarness, restoreState } from './log-harness.ts';

const { restoreJump, randomHistory, skippedNumbers } = featureLevels;
const todayMs = Date.UTC(2026, 0);

/** A cluster that is replaced by restores, one second apart. */
class Cluster extends VolumeHarness {
  constructor(level = restoreJump) {
    super(level);
    this.term += 1;
    this.wallMs = todayMs;
  }

  backUp(): readonly Uint8Array[] {
    return [...captureBackup(this.state)];
  }

  restore(backup: readonly Uint8Array[], level = restoreJump): void {
    const state = restoreState(backup, this.state);
    this.state = createRestoredState(state, chooseBaseIndex(state, state.appliedIndex));
    this.wallMs += 1000;
    this.restart();
    this.run({ type: 'raiseLevel', level });
    this.restart();
    this.open();
  }

  grant(operation: Operation): number {
    const [result] = this.do(operation);
    return result && 'lease' in result ? Number(result.lease) : assert.fail('not a grant');
  }

  getCursorAfter(name: WatchName, operation: Operation): number {
    this.do(operation);
    return getWatchCursor(this.state.states, name);
  }

  deployAnotherUnit(): this {
    this.renewNodes(servers);
    assert.equal(this.deployUnits(createUnit(`u${this.state.appliedIndex}`, [])), undefined);
    return this;
  }
}

const addBullJob = addBullJobs(newBullJob(undefined));

/** For each counter, a request that makes it issue a number. */
const issuers: Readonly<Record<string, (cluster: Cluster) => number>> = {
  'runtime.session': cluster => cluster.open(),
  'runtime.token': cluster => cluster.grant({ op: 'leases.grant', ttlMs: 5000 }),
  'auth.auditRecord': cluster => {
    cluster.tick([{ op: 'auth.record', author: 'me', action: 'BACKUP' }]);
    return getAuthState(cluster.state.states).revision;
  },
  'bullmq.jobId': cluster => {
    cluster.do(addBullJob);
    return getQueueRecord(getState(cluster.state.states, bullmqSlot), 'q').lastId;
  },
  'bullmq.event': cluster => cluster.getCursorAfter('bullmq', addBullJob),
  'etcd.leaseId': cluster => cluster.grant({ op: 'etcd.grant', id: noLeaseId, ttlMs: 5000 }),
  'jobs.event': cluster => cluster.getCursorAfter('jobs', addJobOperation('1')),
  'keys.revision': cluster => cluster.getCursorAfter('keys', putKey('a', '1')),
  'services.change': cluster => cluster.deployAnotherUnit().services.changes,
  'services.decision': cluster => cluster.deployAnotherUnit().services.decided,
};

/** Which backup each restore uses. Backup 0 precedes the counter's first use; each cluster adds one. */
const restoreOrder = [0, 0, 1, 1, 4, 5, 6, 6, 0, 7, 2, 0];

function checkRising(
  issue: (cluster: Cluster) => number,
  level: number,
  restoredLevel?: number,
): void {
  const cluster = new Cluster(level);
  const backups = [cluster.backUp()];
  let highest = 0;
  const issueHigher = (): void => {
    const number = issue(cluster);
    assert.ok(number > highest && Number.isSafeInteger(number), `${number} follows ${highest}`);
    highest = number;
  };
  for (const backup of restoreOrder) {
    issueHigher();
    backups.push(cluster.backUp());
    issueHigher();
    cluster.restore(backups[backup] ?? [], restoredLevel);
  }
  issueHigher();
}

export const restoreCases: readonly Case[] = [
  ...Object.entries(issuers).map(([name, issue]) => ({
    title: `the counter ${name} rises, however often and in whichever order backups are restored`,
    run: () => {
      checkRising(issue, restoreJump);
      checkRising(issue, restoreJump - 1);
    },
  })),
  {
    title: 'journal numbers rise, however often and in whichever order backups are restored',
    run: () => {
      const issue = (cluster: Cluster): number => {
        cluster.do(append('any', 1));
        return cluster.journal.lastSeq;
      };
      for (const level of [skippedNumbers, skippedNumbers - 1, restoreJump - 1])
        checkRising(issue, level, skippedNumbers);
    },
  },
  {
    title: 'the asOf of a lost cluster covers the removals in the backup, and no later one',
    run: () => {
      for (const level of [skippedNumbers, skippedNumbers - 1]) {
        const cluster = new Cluster(level);
        const remove = (stream: string) =>
          cluster.do({
            op: 'journal.trimStreams',
            name: stream,
            isPrefix: false,
            before: cluster.journal.lastSeq + 1,
          });
        const write = (stream: string) => cluster.do(put(stream, { batchId: stream }));
        for (const stream of ['old', 'a', 'b']) write(stream);
        remove('old');
        const backup = cluster.backUp();
        remove('b');
        const asOf = countRemovals(cluster.journal);
        cluster.restore(backup, skippedNumbers);
        const findOldest = (asOf?: number) =>
          findLoss(cluster.journal, { from: 1, asOf }, 1)?.oldest;
        assert.equal(findOldest(asOf), undefined);
        assert.notEqual(findOldest(), undefined);
        remove('a');
        assert.notEqual(findOldest(asOf), undefined);
      }
    },
  },
  {
    title: 'every declared counter has a test, and the cursor of every change feed is a counter',
    run: () => {
      const declared = machines.flatMap(({ name, counters }) =>
        Object.keys(counters).map(counter => `${name}.${counter}`),
      );
      assert.deepEqual(
        declared.filter(name => !(name in issuers)),
        ['journal.entry', 'journal.removal'],
      );
      const cluster = new Cluster();
      cluster.restore(cluster.backUp());
      for (const { name, slot, changes, feeds = {} } of machines) {
        if (name === 'journal') continue;
        for (const feed of [changes ?? [], Object.values(feeds)].flat())
          assert.equal(
            feed.cursor(getState(cluster.state.states, slot)),
            cluster.wallMs * 1000,
            name,
          );
      }
    },
  },
  {
    title: 'every machine counts its data, except etcd, which stores keys and leases',
    run: () => {
      const silent = machines.filter(
        ({ slot, countData }) => Object.keys(countData(slot.create())).length === 0,
      );
      assert.deepEqual(
        silent.map(({ name }) => name),
        ['etcd'],
      );
      const cluster = new Cluster();
      assert.equal(describeData(cluster.state), 'none');
      cluster.do(putKey('a', '1'), append('b', 3), addJobOperation('1'));
      assert.equal(describeData(cluster.state), 'jobs: 1, journal entries: 3, keys: 1');
    },
  },
  {
    title:
      "a new cluster's history shares no entry with another, and outlasts restarts and restores",
    run: () => {
      const cluster = new Cluster(featureLevels.initial);
      cluster.do(append('early', 2));
      cluster.run({ type: 'raiseLevel', level: randomHistory, history: 'own' });
      cluster.restart();
      assert.equal(currentHistory(cluster.journal), 'own');
      cluster.restore(cluster.backUp());
      assert.deepEqual(
        ['0', 'other', 'own'].map(history => findHistoryEnd(cluster.journal, history)),
        [0, undefined, 2],
      );
    },
  },
  {
    title: 'a raise of the level keeps the history of an existing or a restored cluster',
    run: () => {
      const raise = { type: 'raiseLevel', level: randomHistory, history: 'late' } as const;
      const existing = new Cluster(randomHistory - 1);
      existing.run(raise);
      assert.equal(currentHistory(existing.journal), '0');
      const old = new LogHarness();
      old.run({ ...raise, level: randomHistory - 1 });
      assert.equal(currentHistory(old.journal), '0');
      const restored = new Cluster(featureLevels.initial);
      restored.do(append('kept', 2));
      restored.state = createRestoredState(restored.state, chooseBaseIndex(restored.state, 9));
      restored.run(raise);
      assert.equal(findHistoryEnd(restored.journal, '0'), 2);
    },
  },
  {
    title: 'each restore begins a journal history, which knows where its ancestors ended',
    run: () => {
      const cluster = new Cluster();
      const histories: string[] = [];
      const appendAndBackUp = (count: number) => {
        histories.push(currentHistory(cluster.journal));
        cluster.do(append('kept', count));
        const backup = cluster.backUp();
        cluster.do(append('lost', 20));
        return backup;
      };
      const first = appendAndBackUp(10);
      cluster.restore(first);
      appendAndBackUp(3);
      cluster.restore(first);
      cluster.restore(appendAndBackUp(5));
      appendAndBackUp(1);
      assert.deepEqual(
        histories.map(history => findHistoryEnd(cluster.journal, history)),
        [10, undefined, 15, Number.POSITIVE_INFINITY],
      );
      assert.equal(cluster.journal.lastSeq, 36);
    },
  },
  {
    title:
      'with a clock in 1970 or 2500, two restores still issue numbers above the backup and apart',
    run: () => {
      for (const wallMs of [0, Date.UTC(2500, 0)]) {
        const cluster = new Cluster();
        cluster.restore(cluster.backUp());
        const backup = cluster.backUp();
        const original = cluster.state.token;
        cluster.wallMs = wallMs;
        cluster.restore(backup);
        const first = cluster.state.token;
        cluster.restore(backup);
        assert.ok(first >= original + 1e12 && first < original + 2e12);
        assert.equal(cluster.state.token, first + 1e6);
      }
    },
  },
  {
    title: 'under a held feature level, counters continue from the base index, also after the hold',
    run: () => {
      const cluster = new Cluster(restoreJump - 1);
      cluster.restore(cluster.backUp(), restoreJump - 1);
      cluster.run({ type: 'raiseLevel', level: restoreJump });
      assert.equal(cluster.getCursorAfter('keys', putKey('a', '1')), 2e12 + 1);
      assert.equal(cluster.getCursorAfter('jobs', addJobOperation('1')), 2e12 + 1);
      assert.deepEqual(cluster.journal.histories, []);
    },
  },
];
