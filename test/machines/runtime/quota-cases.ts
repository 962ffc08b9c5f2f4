import assert from 'node:assert/strict';
import { parseQuotaError } from '../../../src/common/errors/quota-error.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { memoryMetrics, usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { models as allModels } from '../../../src/simulation/models/models.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, incrementKey, putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { ServicesHarness } from '../../fixtures/services-harness.ts';
import {
  addJob,
  claimJobs,
  createBatch,
  deletePrefix,
  jsonOfSize,
  newJob,
  putSchedule,
  removeBatch,
  type StateFiller,
  setPaused,
  stateFillers,
} from '../../fixtures/state-fillers.ts';
import { DifferentialLog } from '../differential-log.ts';
import { acquire, append, LogHarness, serializeState } from './log-harness.ts';

/** Auth operations need credentials; test/machines/auth covers their accounting. */
const models = allModels.filter(({ name }) => name !== 'auth');

const isRejected = (result: Result | undefined): boolean =>
  result?.type === 'aborted' && parseQuotaError(result.reason) !== undefined;

class QuotaLog extends ServicesHarness {
  setQuota(quotaBytes: number): this {
    this.run({ type: 'setQuota', quotaBytes });
    return this;
  }

  accepts(...operations: Operation[]): void {
    assert.equal(this.transact(txn(...operations)).type, 'done');
  }

  rejects(...operations: Operation[]): void {
    assert.ok(isRejected(this.transact(txn(...operations))));
  }

  get jobs(): JobsState['table'] {
    return (this.state.states['jobs'] as JobsState).table;
  }

  completion(id: string, resultBytes: number): Operation {
    const token = this.jobs.find(id)?.run.token ?? 0;
    return {
      op: 'jobs.settle',
      words: [{ type: 'complete', id, token, result: jsonOfSize(resultBytes) }],
    };
  }
}

function fillAndDelete(filler: StateFiller): void {
  const single = { ...filler, batchSize: 1 };
  const log = new QuotaLog().setQuota(filler.batchSize === 1 ? 2_000_000 : 50_000);
  const created = [0, 1].map(batch => log.do(...createBatch(single, batch)));
  let next = 2;
  while (!isRejected(log.transact(txn(...createBatch(single, next))))) {
    next += 1;
    assert.ok(next < 250, 'the quota was never reached');
  }
  log.restart();
  log.rejects(...createBatch(single, next), ...createBatch(single, next + 1));
  for (const [batch, answers] of created.entries())
    log.accepts(...removeBatch(single, batch, answers));
  log.accepts(...createBatch(single, next));
}

/** Applies one random log to two replicas, one of which keeps restarting from its snapshot. */
function compareReplicas(seed: number): number {
  const random = new Random(seed);
  const source = new DifferentialLog();
  const [steady, restarting] = [new LogHarness(), new LogHarness()] as const;
  const logs = [source.log, steady, restarting];
  for (const log of [source, steady, restarting]) {
    log.apply(encodeCommand({ type: 'openSession', nonce: '' }));
    log.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  }
  const favourite = random.below(models.length);
  let rejections = 0;
  for (let sequence = 1; sequence <= 80; sequence += 1) {
    const elapsedMs = random.pick([0, 10, 1000] as const);
    for (const log of logs) log.wallMs += elapsedMs;
    const context = { ...source.known, holder: 'holder', value: `${sequence}`, ttlMs: 1000 };
    const operations = [favourite, random.below(models.length)].flatMap(
      index => models[index]?.operation(random, context) ?? [],
    );
    const payload = encodeCommand(transactCommand({ session: 1, sequence }, txn(...operations)));
    const quotaBytes = sequence > 40 && random.chance(0.3) ? 10_000 : 10_000_000;
    source.apply(payload);
    const [result, other] = [steady, restarting].map(log => {
      log.run({ type: 'setQuota', quotaBytes });
      return log.apply(payload)[0]?.result;
    });
    assert.deepEqual(other, result, `seed ${seed}`);
    if (isRejected(result)) rejections += 1;
    if (sequence % 4 === 0) restarting.restart();
    assert.deepEqual(memoryMetrics(restarting.state), memoryMetrics(steady.state), `seed ${seed}`);
  }
  return rejections;
}

export const quotaCases: readonly Case[] = [
  ...stateFillers.map(filler => ({
    title: `the memory quota limits ${filler.kind} across a restart, and a delete frees capacity`,
    run: () => fillAndDelete(filler),
  })),
  {
    title:
      'a replica restored from a snapshot has the same memory estimate and rejects the same writes',
    run: () => {
      const rejections = Array.from({ length: 24 }, (_, seed) => compareReplicas(seed + 1));
      assert.ok(rejections.some(count => count > 0));
    },
  },
  {
    title: 'the memory estimate of the job indexes does not depend on which jobs were deleted',
    run: () => {
      const log = new QuotaLog();
      const random = new Random(1);
      const ids = Array.from({ length: 40 }, (_, index) => `job${index}`);
      for (const [index, id] of ids.entries()) {
        log.state.token += 2 ** index;
        log.do(addJob(id, { group: `g${random.below(3)}`, priority: 400 * random.below(3) }));
      }
      for (const id of ids.toReversed()) {
        for (const action of ['cancel', 'remove'] as const)
          log.do({ op: 'jobs.steer', action, ids: [id] });
        const restored = new LogHarness(log.state);
        restored.restart();
        assert.equal(usedBytes(restored.state), usedBytes(log.state));
      }
      assert.equal(log.jobs.memoryBytes, 0);
    },
  },
  {
    title: 'memory estimates at feature level 4 match the recorded golden values',
    run: () => {
      const log = new QuotaLog().setQuota(8_000_000);
      log.renewNodes(['n0']);
      log.deploy(2);
      log.do(putKey('k', 'v', 1000), append('batch'), putSchedule('s', 10), setPaused('p', true));
      log.state.token = 10_000;
      log.do(addJob('a'), addJob('b'), addJob('c', { group: 'g' }), claimJobs('claim', 2));
      log.transact(txn(log.completion('a', 10)), { key: 'key', fingerprint: '' });
      assert.deepEqual(memoryMetrics(log.state), {
        quotaBytes: 8_000_000,
        usedBytes: 1_035_130,
        authBytes: 0,
        bullmqBytes: 0,
        customBytes: 0,
        etcdBytes: 0,
        historyBytes: 1_000_000,
        idempotencyBytes: 59,
        callsBytes: 0,
        jobsBytes: 19_342,
        journalBytes: 56,
        keysBytes: 335,
        leasesBytes: 520,
        schedulesBytes: 1510,
        servicesBytes: 12_364,
        sessionsBytes: 944,
      });
    },
  },
  {
    title: 'writes batched in one log entry cannot exceed the memory quota together',
    run: () => {
      const log = new QuotaLog().setQuota(100_000);
      const items = [1, 2, 3, 4].map(sequence => ({
        sequence,
        transaction: txn(putKey(`k${sequence}`, 'x'.repeat(40_000))),
      }));
      assert.deepEqual(
        log.entry(items).map(({ result }) => isRejected(result)),
        [false, false, true, true],
      );
      assert.equal(log.value('k3'), undefined);
    },
  },
  {
    title: 'a bulk add that reaches the memory quota adds no jobs',
    run: () => {
      const log = new QuotaLog().setQuota(100_000);
      const jobs = Array.from({ length: 100 }, (_, n) => newJob(`j${n}`, { queue: `q${n}` }));
      const result = log.transact(txn({ op: 'jobs.add', jobs }));
      assert.ok(result.type === 'aborted' && Number(result.reason.split(' ')[1]) < 120_000);
      assert.equal(log.jobs.memoryBytes, 0);
    },
  },
  {
    title: 'a retry of a committed write is not rejected when the memory quota is exceeded',
    run: () => {
      const log = new QuotaLog();
      const transaction = txn(putKey('big', 'x'.repeat(200_000)), addJob('a'), {
        op: 'leases.grant',
        ttlMs: 1000,
      });
      const idempotency = { key: 'key', fingerprint: '' };
      const first = log.transact(transaction, idempotency);
      log.setQuota(100_000);
      assert.deepEqual(log.entry([{ sequence: 1, transaction }])[0]?.result, first);
      assert.deepEqual(log.transact(transaction, idempotency), { ...first, isReplay: true });
      log.accepts(addJob('a'));
      log.rejects(addJob('b'));
    },
  },
  {
    title: 'existing work can continue when memory use is far above the quota',
    run: () => {
      const log = new QuotaLog();
      log.deploy(2);
      log.do(putKey('big', 'x'.repeat(500_000)), putKey('ttl', 'v', 1000), acquire('lock', 'me'));
      log.do(addJob('a'));
      log.setQuota(100_000).restart();
      log.accepts(putKey('ttl', 'w', 1000), acquire('lock', 'me'));
      log.accepts(claimJobs('claim', 1));
      log.accepts(log.completion('a', 200));
      assert.equal(log.jobs.find('a')?.state, 'done');
      log.accepts(setPaused('q', true), append('batch'), { op: 'keys.compact', revision: 1 });
      const scale = { op: 'services.scale', name: 'shop', service: 'web', by: '' } as const;
      log.accepts({ ...scale, replicas: 1 });
      log.rejects({ ...scale, replicas: 5 });
      log.rejects(deleteKey('absent'), putKey('new', 'v'));
      log.accepts(putKey('new', 'v'), deleteKey('ttl'));
    },
  },
  {
    title: 'at level 13, large job results are accepted up to 125 % of the memory quota',
    run: () => {
      const log = new QuotaLog(13);
      log.do(putKey('big', 'x'.repeat(350_000)), addJob('a'), addJob('b'), claimJobs('claim', 2));
      log.setQuota(400_000);
      log.accepts(log.completion('a', 60_000));
      log.rejects(log.completion('b', 60_000));
    },
  },
  {
    title:
      'at level 13, a schedule adds no job at the memory quota, and adds the overdue job once a delete frees memory',
    run: () => {
      const log = new QuotaLog(13).setQuota(100_000);
      log.do(putKey('big', 'x'.repeat(60_000)), putSchedule('s', 20_000));
      const fire = { op: 'schedules.fire', id: 's', slotsMs: [2000], throughMs: 2000 } as const;
      log.tick([fire]);
      assert.equal(log.jobs.size, 0);
      log.do(deleteKey('big'));
      log.tick([fire]);
      assert.equal(log.jobs.size, 1);
    },
  },
  {
    title:
      'the key history keeps the values of a large deleted range only until other state needs the memory',
    run: () => {
      const log = new QuotaLog().setQuota(100_000);
      log.do(putKey('k1', 'x'.repeat(40_000)), putKey('k2', 'x'.repeat(40_000)));
      log.do(deletePrefix('k'));
      log.accepts(putSchedule('small', 10));
      assert.ok(log.keys.history.bytes > 80_000);
      log.accepts(putSchedule('large', 50_000));
      assert.equal(log.keys.history.bytes, 0);
    },
  },
  {
    title:
      'cached results of abandoned sessions are evicted, and a retry of an evicted request is not applied again',
    run: () => {
      const log = new QuotaLog().setQuota(100_000);
      const { session } = log;
      const item = { sequence: 1, transaction: txn(incrementKey('counter')) };
      for (let count = 0; count < 100; count += 1) {
        log.entry([item]);
        log.open();
      }
      assert.ok(log.state.sessions.resultsBytes <= 12_500);
      assert.equal(log.entry([item], { session })[0]?.result.type, 'sessionExpired');
      assert.equal(log.value('counter'), '100');
    },
  },
  {
    title: 'a snapshot has no quota section before a quota is set',
    run: () => assert.ok(!serializeState(new LogHarness().state).includes('quota')),
  },
];
