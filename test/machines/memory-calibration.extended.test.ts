import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { totalMachineBytes } from '../../src/machines/runtime/memory-usage.ts';
import { sessionsMemoryBytes } from '../../src/machines/runtime/sessions.ts';
import { putKey } from '../fixtures/commands.ts';
import { ServicesHarness } from '../fixtures/services-harness.ts';
import { addJob, claimJobs, createBatch, stateFillers } from '../fixtures/state-fillers.ts';
import { activate, call, define } from './custom/machine-log.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

const estimate = ({ state, keys }: ServicesHarness): number =>
  totalMachineBytes(state.states) + keys.history.bytes + sessionsMemoryBytes(state.sessions);

type Grow = (log: ServicesHarness, step: number) => unknown;

/** Fills a custom state machine with the values that `create` returns. */
const fillMachine =
  (create: (step: number) => unknown): Grow =>
  (log, step) => {
    if (step === 0) {
      const add = (state: Record<string, unknown>, n: number) =>
        Reflect.set(state, `key ${n}`, create(n));
      log.state.definitions = [define({ commands: { add } })];
      log.tick([activate(1)]);
    }
    log.do(call('add', step));
  };

const workloads: Readonly<Record<string, Grow>> = {
  ...Object.fromEntries<Grow>(
    stateFillers.map(filler => [filler.kind, (log, step) => log.do(...createBatch(filler, step))]),
  ),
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

for (const [kind, grow] of Object.entries(workloads)) {
  test.serial(
    `a state filled with ${kind} uses between 0.2 and 1.25 times its estimated heap memory`,
    t => {
      const log = createLog();
      const heapBytesBefore = heapBytes();
      for (let step = 0; estimate(log) < 8 * mebibyte; step += 1) grow(log, step);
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
