import { randomUUID } from 'node:crypto';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { mebibyte } from '../../src/common/types.ts';
import { getState } from '../../src/machines/contract/draft.ts';
import { patchKinds } from '../../src/machines/custom/patch.ts';
import { PositionTable } from '../../src/machines/journal/position-table.ts';
import { journalSlot } from '../../src/machines/journal/state.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { addEffects } from '../../src/machines/runtime/encoding/effects-envelope.ts';
import { totalMachineBytes } from '../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { sessionsMemoryBytes } from '../../src/machines/runtime/retries/sessions.ts';
import {
  addBullJobs,
  deduplicateBy,
  fetchBullJob,
  finishBullJob,
  newBullJob,
} from '../fixtures/bullmq-operations.ts';
import { putKey, txn } from '../fixtures/commands.ts';
import { ServicesHarness } from '../fixtures/services-harness.ts';
import { addJob, claimJobs, createBatch, stateFillers } from '../fixtures/state-fillers.ts';
import { call } from './custom/machine-log.ts';

setFlagsFromString('--expose-gc');
// Code is part of the heap. Compiling it in the background, or dropping it, moves a ratio by up to 0.1.
setFlagsFromString('--no-opt');
setFlagsFromString('--no-flush-bytecode');
const collectGarbage = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

const estimate = ({ state, keys }: ServicesHarness): number =>
  totalMachineBytes(state) + keys.history.bytes + sessionsMemoryBytes(state.sessions);

type Grow = (log: ServicesHarness, step: number) => unknown;

/** Fills a custom state machine with the values that `create` returns. */
const fillMachine =
  (create: (step: number) => unknown): Grow =>
  (log, step) => {
    if (step === 0) {
      const start = { fromStamp: undefined, toStamp: 1, stagedCount: 0, lastPart: '[0,{}]' };
      log.tick([{ op: 'custom.install', machine: 'test', version: 1, ...start }]);
    }
    const steps = [[`key ${step}`, [patchKinds.replace, create(step)]]];
    const patch = JSON.stringify([patchKinds.updateObject, steps]);
    const stamps = { fromStamp: step + 1, toStamp: step + 2 };
    const calls = [{ type: 'done', ...stamps, patch, result: undefined }] as const;
    const items = [{ sequence: step + 1, idempotency: undefined, transaction: txn(call('add')) }];
    const { session } = log;
    const command = encodeCommand({ type: 'transact', session, ackedBelow: step + 1, items });
    const effects = { time: log.state.clock, transactions: [{ succeeded: true, calls }] };
    const [outcome] = log.apply(addEffects(command, effects));
    if (!outcome?.hadEffect) throw new Error(JSON.stringify(outcome));
  };

const appendTo = (stream: string): Operation => ({
  op: 'journal.appendToStream',
  ...{ batchId: 'batch', count: 1, data: Buffer.from('[{}]') },
  ...{ stream, after: undefined, history: undefined },
});

const workloads: Readonly<Record<string, Grow>> = {
  ...Object.fromEntries<Grow>(
    stateFillers.map(filler => [filler.kind, (log, step) => log.do(...createBatch(filler, step))]),
  ),
  'streams with UUIDs in their names': (log, step) => {
    if (step === 0) log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
    log.do(...Array.from({ length: 100 }, () => appendTo(`orders/${randomUUID()}`)));
    // A server drops these positions when it archives the entries.
    Object.assign(getState(log.state.states, journalSlot), { places: new PositionTable() });
  },
  'jobs spread over 100 queues': (log, step) =>
    log.do(addJob(`j${step}`, { queue: `q${step % 100}` })),
  'job queues created after a restore from backup': (log, step) => {
    log.state.token = Math.max(log.state.token, 1e12);
    log.do(addJob(`j${step}`, { queue: `q${step}` }));
  },
  'claimed jobs': (log, step) => log.do(addJob(`j${step}`), claimJobs(`c${step}`, 1)),
  'completed jobs': (log, step) => {
    log.do(addJob(`j${step}`), claimJobs(`c${step}`, 1));
    log.do({ op: 'jobs.finish', id: `j${step}`, token: log.state.token, result: undefined });
  },
  'completed BullMQ jobs with deduplication keys': (log, step) => {
    const deduplication = deduplicateBy(`key ${step}`, { ttlMs: 86_400_000 });
    log.do(
      addBullJobs(newBullJob(`j${step}`, { deduplication })),
      fetchBullJob(),
      finishBullJob(`j${step}`),
    );
  },
  'BullMQ queues': (log, step) => log.do(addBullJobs(newBullJob('j', { queue: `q${step}` }))),
  'service instances': (log, step) => {
    log.renewNodes(['n0', 'n1', 'n2']);
    log.deploy(1000, `d${step}`);
  },
  'numbers of a custom state machine': fillMachine(step => step + 0.5),
  'records of a custom state machine': fillMachine(step => ({ step, tags: [`tag ${step}`] })),
  'abandoned client sessions': log => {
    log.open();
    log.do(...Array.from({ length: 10 }, () => putKey('key', 'value')));
  },
};

/** Keeps every state alive, so that collecting one does not distort the next measurement. */
const measuredHarnesses: ServicesHarness[] = [];

function createLog(): ServicesHarness {
  const log = new ServicesHarness();
  measuredHarnesses.push(log);
  log.wallMs = Date.UTC(2030, 0);
  log.tick([{ op: 'keys.limit', setsMax: 100_000, bytesMax: mebibyte, ageMs: 0 }]);
  return log;
}

function fill(log: ServicesHarness, grow: Grow, bytes: number): void {
  for (let step = 0; estimate(log) < bytes; step += 1) grow(log, step);
}

for (const [kind, grow] of Object.entries(workloads)) {
  test.serial(
    `a state filled with ${kind} uses between 0.2 and 1.25 times its estimated heap memory`,
    t => {
      // This loads the workload's code before the measurement.
      fill(createLog(), grow, mebibyte);
      const log = createLog();
      const heapBytesBefore = heapBytes();
      fill(log, grow, 8 * mebibyte);
      // BullMQ's events have a fixed limit instead of an estimate.
      if (kind.includes('BullMQ')) log.run({ type: 'erase' });
      const ratio = (heapBytes() - heapBytesBefore) / estimate(log);
      t.log(`heap / estimate: ${ratio.toFixed(2)}`);
      // Some estimates include memory that only a leader uses, or optional fields.
      t.true(ratio > 0.2 && ratio < 1.25);
    },
  );
}

test.serial('compacting the key history frees the memory of old values', t => {
  const log = createLog();
  const heapBytesBefore = heapBytes();
  for (let count = 0; count < 177; count += 1) log.do(putKey('key', 'x'.repeat(500_000)));
  t.true(heapBytes() - heapBytesBefore < 4 * mebibyte);
});
