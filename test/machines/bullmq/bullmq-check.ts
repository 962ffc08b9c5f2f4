import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { BullmqState } from '../../../src/machines/bullmq/state.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { changesAfter, executeQuery } from '../../../src/machines/runtime/query.ts';
import { memoryMetrics } from '../../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import {
  findBullmqMismatch,
  findBullmqViolation,
  findStuckParent,
} from '../../../src/simulation/checkers/bullmq-checker.ts';
import { findJobTableMismatch } from '../../../src/simulation/checkers/job-table-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { getBullmqData } from '../../../src/simulation/models/bullmq/data.ts';
import {
  randomBullmqOperation,
  randomBullmqQuery,
  randomTimedQuery,
} from '../../../src/simulation/models/bullmq/generators.ts';
import { toCanonicalJson } from '../../../src/simulation/models/canonical.ts';
import { randomGroupOrExtension } from '../../../src/simulation/models/jobs/extensions.ts';
import { jobsModel } from '../../../src/simulation/models/jobs/model.ts';
import type { GeneratorContext, NamedQuery } from '../../../src/simulation/models/model.ts';
import { runModelQuery } from '../../../src/simulation/models/model-transaction.ts';
import { DifferentialLog, findQueryMismatch } from '../differential-log.ts';
import { followerContext } from '../machine-harness.ts';
import { LogHarness, serializeState } from '../runtime/log-harness.ts';

const entriesMax = 80;
const ttlMs = 100;

/** Generates an operation of BullMQ, or with probability `ownShare` one of our own job API. */
export function randomMixedOperation(
  random: Random,
  context: GeneratorContext,
  ownShare: number,
): Operation {
  if (!random.chance(ownShare)) return randomBullmqOperation(random, context);
  return (random.chance(0.3) ? randomGroupOrExtension : jobsModel.operation)(random, context);
}

function randomTransaction(
  random: Random,
  context: GeneratorContext,
  ownShare: number,
): Transaction {
  const success = Array.from({ length: 1 + random.below(3) }, (_, index) =>
    randomMixedOperation(random, { ...context, value: `${context.value}.${index}` }, ownShare),
  );
  // A guard on an unheld lock aborts the transaction after the other operations have run.
  if (random.chance(0.15)) success.push({ op: 'keys.guard', lock: 'nobody’s', token: 1 });
  return { compare: [], success, failure: [] };
}

/** Checks `count` random logs against the reference models, and returns the first mismatch. */
export function checkBullmq(count: number, firstSeed = 1): string | undefined {
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const failure = checkSeed(seed);
    if (failure !== undefined) return `seed ${seed}, ${failure}`;
  }
  return undefined;
}

function checkSeed(seed: number): string | undefined {
  const random = new Random(seed);
  const differential = new DifferentialLog();
  /** This replica never restarts. */
  const steady = new LogHarness();
  const apply = (payload: Uint8Array): string | undefined => {
    Object.assign(steady, { wallMs: differential.log.wallMs, term: differential.log.term });
    steady.apply(payload);
    return differential.apply(payload);
  };
  apply(encodeCommand({ type: 'openSession', nonce: '' }));
  apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  const ownShare = random.pick([0, 0.2, 0.5]);
  for (let step = 1; step <= entriesMax; step += 1) {
    differential.log.wallMs += random.pick([0, 1, 10, 10, ttlMs, 3 * ttlMs]);
    if (random.chance(0.05)) differential.log.term += 1;
    const context = { ...differential.known, holder: `w${random.below(3)}`, ttlMs };
    const items = Array.from({ length: 1 + random.below(2) }, (_, index) => ({
      sequence: 10 * step + index,
      idempotency: undefined,
      transaction: randomTransaction(random, { ...context, value: `${step}/${index}` }, ownShare),
    }));
    const before = differential.states['bullmq'] as BullmqState;
    const failure =
      apply(encodeCommand({ type: 'transact', session: 1, ackedBelow: 10 * step, items })) ??
      findStateMismatch(differential, before) ??
      findReadMismatch(differential, random) ??
      (random.chance(0.05) ? findRestartMismatch(differential.log, steady) : undefined);
    if (failure !== undefined) return `entry ${step}: ${failure}\nafter ${JSON.stringify(items)}`;
  }
  return findFeedMismatch(differential, random);
}

function findStateMismatch(
  { states, known: { draft } }: DifferentialLog,
  before: BullmqState,
): string | undefined {
  const [bullmq, jobs] = [states['bullmq'] as BullmqState, states['jobs'] as JobsState];
  return (
    findBullmqViolation(bullmq, jobs) ??
    findStuckParent(before, bullmq, jobs) ??
    findJobTableMismatch(jobs, draft) ??
    findBullmqMismatch(bullmq, draft)
  );
}

function findReadMismatch(differential: DifferentialLog, random: Random): string | undefined {
  const context = { ...differential.known, holder: '', value: '', ttlMs };
  const compare = ({ name, query }: NamedQuery): string | undefined => {
    const view = { ...followerContext, ...differential.log.state.clock };
    const actual = toCanonicalJson(
      executeQuery(differential.states, name as 'bullmq.job', query as never, view),
    );
    const expected = toCanonicalJson(runModelQuery(context.draft, name, query));
    return actual === expected
      ? undefined
      : `${name} ${JSON.stringify(query)}: ${actual}\nbut the model returned: ${expected}`;
  };
  return (
    compare(randomBullmqQuery(random, context)) ??
    compare(randomTimedQuery(random)) ??
    findQueryMismatch(differential, jobsModel.question(random, context))
  );
}

/** The state hash covers the snapshot's records, so equal records give equal hashes. */
function findRestartMismatch(log: LogHarness, steady: LogHarness): string | undefined {
  log.restart();
  if (serializeState(log.state) !== serializeState(steady.state))
    return 'a restored replica has different snapshot records';
  const [actual, expected] = [log, steady].map(({ state }) =>
    toCanonicalJson(memoryMetrics(state)),
  );
  return actual === expected
    ? undefined
    : `a restored replica estimates ${actual}, not ${expected}`;
}

/** Reads the events in small pages, as a watcher does. */
function findFeedMismatch({ states, known }: DifferentialLog, random: Random): string | undefined {
  const queue = random.pick([undefined, 'red']);
  const { events } = getBullmqData(known.draft);
  const expected = events
    .map((event, index) => ({ ...event, cursor: index + 1 }))
    .filter(event => event.queue !== '' && event.queue === (queue ?? event.queue));
  const actual: object[] = [];
  for (let cursor = 0; cursor < events.length;) {
    const page = changesAfter(
      states,
      'bullmq',
      { cursor, maxBytes: 500 },
      { queue },
      followerContext,
    );
    if (page.through <= cursor) return `the feed stops at cursor ${cursor}`;
    actual.push(...page.changes);
    cursor = page.through;
  }
  return toCanonicalJson(actual) === toCanonicalJson(expected)
    ? undefined
    : `the feed of ${queue} differs from the model's events`;
}
