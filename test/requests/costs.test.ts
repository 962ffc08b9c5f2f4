import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import {
  isSteps,
  type MaybeSteps,
  rowsPerStep,
  runToEnd,
  type Steps,
} from '../../src/common/steps.ts';
import { followJobChanges } from '../../src/machines/bullmq/follow.ts';
import { getState } from '../../src/machines/contract/draft.ts';
import { jobsSlot } from '../../src/machines/jobs/state.ts';
import { authorizeTransaction } from '../../src/machines/runtime/access/authorize.ts';
import {
  commitDraft,
  createDraft,
  prepareCommit,
} from '../../src/machines/runtime/apply/entry-draft.ts';
import { encodeRequest } from '../../src/machines/runtime/command.ts';
import {
  executeQuery,
  queryCodec,
  queryCost,
  startQuery,
} from '../../src/machines/runtime/query.ts';
import { bytesToRows } from '../../src/machines/runtime/quota/write-cost.ts';
import { machines, type QueryName } from '../../src/machines/runtime/registry.ts';
import { encodeAhead, transact, transactionCost } from '../../src/machines/runtime/transaction.ts';
import { Fleet } from '../../src/machines/services/fleet.ts';
import { servicesSlot } from '../../src/machines/services/state.ts';
import { txn } from '../fixtures/commands.ts';
import { admin, SecuredLog } from '../machines/auth/secured-log.ts';
import { followerContext } from '../machines/machine-harness.ts';
import { countAccesses } from './count-accesses.ts';
import { fill, fillOperation, toTransaction } from './fill.ts';
import { createFacts, job, type SceneName, type Store, scenes, unit } from './scenes.ts';
import { loads, type NamedLoad } from './table.ts';

/** One row, such as a job, is in several indexes, and each is read and written. */
const accessesPerRowMax = 100;
/** A step with ten times as many accesses, as at full scale, takes less than 100 ms. */
const accessesPerStepMax = 20_000;
/**
 * `PendingEntry` does most of the work of ending a lease in steps beforehand, which this test leaves
 * out. The first placement of a deployment has many cheap accesses, about 30 ms at full scale.
 */
const longerStep = {
  names: ['leases.revoke', 'leases.expire', 'etcd.revoke', 'services.deploy', 'services.plan'],
  accessesMax: 50_000,
};
/** Every scene keeps at least 500 rows, so a scan that is declared as constant exceeds the bound. */
const scale = 0.1;

/** The queries that the host serves from files or from the leader's memory. */
const hostQueries = machines.flatMap(({ name, queries }) =>
  Object.entries(queries).flatMap(([query, { execute }]) => (execute ? [] : `${name}.${query}`)),
);
/** The work of a custom state machine depends on its code. A time limit bounds it, not a cost. */
const checkedLoads = loads.filter(
  ({ kind, name, scene }) =>
    scene !== 'table' &&
    (kind === 'query' ? !hostQueries.includes(name) : kind === 'operation' || kind === 'condition'),
);

function createLog(): SecuredLog {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
  const standing = { level: 1, drivers: ['mock'], capacity: { cpuMille: 1000, memoryMib: 1000 } };
  const nodes = ['n0', 'n1', 'n2'].map(name => ({ name, incarnation: 1, sequence: 1, standing }));
  log.tick([fillOperation({ op: 'services.renew', nodes, leader: 'n0' })]);
  return log;
}

const runQuery = ({ state }: SecuredLog, name: string, fields: unknown): never =>
  executeQuery(state.states, name as QueryName, fields as never, followerContext) as never;

const toStore = (log: SecuredLog): Store => ({
  async run(...operations) {
    const result = log.send(admin, txn(...operations.map(fillOperation)));
    if (result.type !== 'done') throw new Error(JSON.stringify(result));
    return result.answers;
  },
  query: async (name, outline) => runQuery(log, name, fill(queryCodec(name), outline)),
});

function countPerStep(start: () => MaybeSteps<unknown>) {
  let stepAccesses = 0;
  const accesses = countAccesses(getCount => {
    const steps = start();
    for (let [before, isDone] = [0, false]; !isDone; before = getCount()) {
      isDone = !isSteps(steps) || steps.next().done === true;
      stepAccesses = Math.max(stepAccesses, getCount() - before);
    }
  });
  return { accesses, stepAccesses };
}

/** Runs the request without changing the state. */
function measure(log: SecuredLog, { kind, name }: NamedLoad, outline: object) {
  const { state } = log;
  if (kind === 'query') {
    const fields = fill(queryCodec(name), outline);
    const rows = queryCost(state.states, name as QueryName, fields as never);
    const start = () =>
      startQuery(state.states, name as QueryName, fields as never, followerContext);
    return { rows, ...countPerStep(start), abortReason: undefined };
  }
  const transaction = toTransaction(kind, name, outline, 1);
  const sizeBytes = encodeRequest({ idempotency: undefined, transaction }).length;
  const rows = transactionCost(state.states, transaction) + bytesToRows(sizeBytes);
  const draft = createDraft(state, {
    ...state.clock,
    term: 1,
    index: state.appliedIndex + 1,
    item: 0,
  });
  let abortReason: string | undefined;
  const counts = countPerStep(function* (): Steps<void> {
    const result = yield* transact(draft, transaction);
    if (result.type === 'aborted') abortReason = result.reason.split(' ')[0];
    else while (!followJobChanges(draft, rowsPerStep)) yield;
  });
  const undo = countPerStep(() => abortReason ?? draft.abortInSteps());
  const stepAccesses = Math.max(counts.stepAccesses, undo.stepAccesses);
  return { rows, accesses: counts.accesses, stepAccesses, abortReason };
}

for (const scene of Object.keys(scenes) as SceneName[]) {
  const sceneLoads = checkedLoads.filter(load => load.scene === scene);
  if (sceneLoads.length === 0) continue;
  test(`the work of each request on the scene ${scene} is within its declared cost, and in short steps`, async t => {
    const [log, facts] = [createLog(), createFacts(scale)];
    await scenes[scene](toStore(log), facts);
    const problems = sceneLoads.flatMap(load => {
      const { rows, accesses, stepAccesses, abortReason } = measure(log, load, load.input(facts));
      if (abortReason !== load.refusal) return `${load.title} ended with ${abortReason}`;
      const stepMax = longerStep.names.includes(load.name)
        ? longerStep.accessesMax
        : accessesPerStepMax;
      if (stepAccesses > stepMax)
        return `${load.title} made ${stepAccesses} accesses without yielding`;
      if (accesses <= accessesPerRowMax * Math.max(1, rows)) return [];
      return `${load.title} declares ${rows} rows, but made ${accesses} accesses`;
    });
    t.deepEqual(problems, []);
  });
}

test('committing a transaction with many jobs takes short steps, and emits every event', t => {
  const log = createLog();
  const countEvents = (): number => getState(log.state.states, jobsSlot).events.end;
  const earlierCount = countEvents();
  const jobs = new Array(10_000).fill(job('a'));
  const transaction = txn(...new Array(3).fill(fillOperation({ op: 'jobs.add', jobs })));
  const at = { ...log.state.clock, term: 1, index: log.state.appliedIndex + 1, item: 0 };
  const draft = createDraft(log.state, at);
  runToEnd(transact(draft, transaction));
  const { stepAccesses } = countPerStep(function* (): Steps<void> {
    yield* prepareCommit(draft);
    commitDraft(log.state, draft);
  });
  t.true(stepAccesses <= accessesPerStepMax, `${stepAccesses}`);
  t.is(countEvents() - earlierCount, 30_000);
});

test('a renewal scores the nodes once for a unit whose replicas all stay pending', t => {
  const log = createLog();
  const needs = { cpuMille: 5000, memoryMib: 0 };
  const units = [{ ...unit('web', 1000), needs }];
  log.send(admin, txn(fillOperation({ op: 'services.deploy', name: 'shop', units })));
  const getInstances = () => getState(log.state.states, servicesSlot).instances;
  const before = getInstances();
  t.deepEqual(new Set(before.values().map(({ state }) => state)), new Set(['pending']));
  const { scoreNodes } = Fleet.prototype;
  let scoreCount = 0;
  Fleet.prototype.scoreNodes = function (...parameters) {
    scoreCount += 1;
    return scoreNodes.apply(this, parameters);
  };
  t.teardown(() => Object.assign(Fleet.prototype, { scoreNodes }));
  log.tick([fillOperation({ op: 'services.renew', nodes: [], leader: 'n0' })]);
  t.deepEqual([scoreCount, getInstances() === before], [1, true]);
});

test('a series of changes of rights searches the tokens for an admin only once', async t => {
  const log = createLog();
  await scenes.accounts(toStore(log), createFacts(scale));
  const change = fillOperation({ op: 'auth.changeUser', name: 'user-0', add: ['role-0'] });
  const accesses = countAccesses(() => log.send(admin, txn(...new Array(100).fill(change))));
  t.true(accesses < 100 * accessesPerRowMax, `${accesses}`);
});

test('a caller who may manage all queues is authorized without a walk through the flow', async t => {
  const log = createLog();
  await scenes.bullFlow(toStore(log), createFacts(scale));
  const removal = txn(
    fillOperation({ op: 'bullmq.remove', queue: 'flow', id: 'root', scope: 'flow' }),
  );
  const authContext = { states: log.state.states, level: log.state.level, wallMs: 0 };
  const accesses = countAccesses(() =>
    t.is(authorizeTransaction(authContext, admin, removal), undefined),
  );
  t.true(accesses < accessesPerRowMax, `${accesses}`);
});

test('a caller who may work on all queues is authorized without a walk through a claim', async t => {
  const log = createLog();
  await scenes.claimedBatch(toStore(log));
  const claim = txn(
    fillOperation({ op: 'jobs.claim', takers: [{ id: 'batch', queues: ['batch'] }] }),
  );
  const authContext = { states: log.state.states, level: log.state.level, wallMs: 0 };
  const accesses = countAccesses(() =>
    t.is(authorizeTransaction(authContext, admin, claim), undefined),
  );
  t.true(accesses < accessesPerRowMax, `${accesses}`);
});

test('a transaction that was encoded ahead has the same bytes, and its jobs are not read again', t => {
  const add = (queue: string) => fillOperation({ op: 'jobs.add', jobs: [job(queue), job(queue)] });
  const transaction = { compare: [], success: [add('a'), add('b')], failure: [add('c')] };
  const expected = encodeRequest({ idempotency: undefined, transaction });
  t.is([...encodeAhead(transaction)].length, 3);
  for (const operation of [...transaction.success, ...transaction.failure])
    Object.defineProperty(operation, 'jobs', { get: () => t.fail('the jobs were read') });
  t.deepEqual(encodeRequest({ idempotency: undefined, transaction }), expected);
});
