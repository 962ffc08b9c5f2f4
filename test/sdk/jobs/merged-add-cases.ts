import assert from 'node:assert/strict';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { abortProblem } from '../../../src/api/abort-problem.ts';
import { expectAddResult, toAddOperation } from '../../../src/api/jobs/add-operation.ts';
import { toAddedJobs } from '../../../src/api/jobs/job-body.ts';
import type { JobInput } from '../../../src/api/jobs/new-jobs.ts';
import { jobsBody } from '../../../src/api/jobs/parse-jobs.ts';
import {
  queueSettingsSchema,
  toConfigureTransaction,
} from '../../../src/api/jobs/queue-settings.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import { createHttpAdd } from '../../../src/sdk/jobs/backend/http-adds.ts';
import {
  groupCallsMax,
  groupMaxBytes,
  memberMaxBytes,
} from '../../../src/sdk/session/call-merger.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BullmqLog } from '../../machines/bullmq/bullmq-log.ts';

type Post = Parameters<typeof createHttpAdd>[0];

const seedCount = 60;
const longTimeoutMs = 600_000;

/** The gateway's parser and the jobs machine. */
class JobStore {
  readonly requests: string[] = [];
  readonly #log = new BullmqLog();
  readonly #numbers = new Set<number>();

  constructor(maxJobs = 1_000_000) {
    this.#log.transact(toConfigureTransaction('q', queueSettingsSchema.parse({ maxJobs })));
  }

  /** The stored jobs, in the order of their addition. */
  get jobs() {
    return [...this.#numbers].map(number => this.#log.table.get(number));
  }

  readonly post: Post = async text => {
    this.requests.push(text);
    const steps =
      jobsBody.parse?.(Buffer.from(text), 'application/json') ?? assert.fail('no parser');
    const { jobs, isSingle } = runToEnd(steps).value;
    const result = this.#log.transact({ success: [toAddOperation(jobs)] });
    if (result.type === 'aborted') throw abortProblem(result.reason);
    assert.equal(result.type, 'done');
    const answer = expectAddResult(result.answers[0]);
    for (const { number } of answer.jobs) this.#numbers.add(number);
    const added = toAddedJobs(jobs, answer);
    return ((isSingle && added[0]) || { jobs: added }) as never;
  };
}

const createJob = (payload: unknown): JobInput => ({ queue: 'q', payload });

function createRandomJob(random: Random, number: number, faultRate: number): JobInput {
  const id = `id-${random.below(8)}`;
  const faults = [{ priority: -1 }, { id: '7' }, { id }, { after: [id] }] as const;
  const options = [
    {},
    { priority: random.below(1000), group: id },
    { delayMs: 1000 },
    { id: `own-${number % 20}`, payload: 0 },
    { deduplication: { id } },
    { deduplication: { id: `late-${id}`, debounceMs: 50 } },
    { trace: { traceparent: `trace-${number}` } },
  ] as const;
  const payload = random.chance(0.02) ? 'é'.repeat(memberMaxBytes) : number;
  return { ...createJob(payload), ...random.pick(random.chance(faultRate) ? faults : options) };
}

const toOutcome = (call: Promise<unknown>): Promise<unknown> =>
  call.catch(({ code, message, outcome }) => ({ code, message, outcome }));

/** Makes the same calls concurrently and one by one. Returns how many requests merging saved. */
async function compareWithAlone(seed: number): Promise<number> {
  const random = new Random(seed);
  const [maxJobs, faultRate] = [random.pick([10, 40, 1000]), random.pick([0, 0.02, 0.3])];
  const [merged, alone] = [new JobStore(maxJobs), new JobStore(maxJobs)];
  // Requests arrive in order, and their responses at any time.
  const add = createHttpAdd(async (...request) => {
    try {
      return await merged.post(...request);
    } finally {
      for (let count = random.below(4); count > 0; count -= 1) await nextTurn();
    }
  }, longTimeoutMs);
  const calls = Array.from({ length: 80 }, (_, number) =>
    Array.from({ length: random.chance(0.03) ? 2 : 1 }, () =>
      createRandomJob(random, number, faultRate),
    ),
  );
  const outcomes: Promise<unknown>[] = [];
  for (const jobs of calls) {
    const copies = structuredClone(jobs);
    outcomes.push(toOutcome(add(copies)));
    for (const copy of copies) copy.payload = 'changed after the call';
    if (random.chance(0.15)) await nextTurn();
  }
  const addAlone = createHttpAdd(alone.post, longTimeoutMs);
  const expected: unknown[] = [];
  for (const jobs of calls) expected.push(await toOutcome(addAlone(jobs)));
  const replay = `replay with compareWithAlone(${seed})`;
  assert.deepEqual(await Promise.all(outcomes), expected, replay);
  assert.deepEqual(merged.jobs, alone.jobs, replay);
  return alone.requests.length - merged.requests.length;
}

const addAll = (add: ReturnType<typeof createHttpAdd>, payloads: readonly unknown[]) =>
  Promise.all(
    payloads.map(payload =>
      add([createJob(payload)]).then(
        () => 'added',
        ({ code }) => code,
      ),
    ),
  );

export const mergedAddCases: readonly Case[] = [
  {
    title: 'concurrent adds get the results, errors, order and traces that they would get alone',
    async run() {
      let savedCount = 0;
      for (let seed = 1; seed <= seedCount; seed += 1) savedCount += await compareWithAlone(seed);
      assert.ok(savedCount > 10 * seedCount, `merging saved only ${savedCount} requests`);
    },
  },
  {
    title: 'a group of adds is not repeated after an unknown outcome or an outage',
    async run() {
      for (const code of ['outcomeUnknown', 'noLeader', 'serverUnreachable'] as const) {
        let requestCount = 0;
        const add = createHttpAdd(async () => {
          requestCount += 1;
          throw new ClusterError(code, 'failed');
        }, longTimeoutMs);
        assert.deepEqual(await addAll(add, [1, 2, 3]), [code, code, code]);
        assert.equal(requestCount, 1);
      }
    },
  },
  {
    title: 'a group of adds is limited in its jobs and its bytes',
    async run() {
      for (const payload of [1, 'é'.repeat(memberMaxBytes / 3)]) {
        const store = new JobStore();
        await addAll(
          createHttpAdd(store.post, longTimeoutMs),
          Array(groupCallsMax + 2).fill(payload),
        );
        const jobBytes = Buffer.byteLength(JSON.stringify(createJob(payload)));
        const countMax = Math.min(groupCallsMax, Math.floor(groupMaxBytes / jobBytes));
        assert.equal(JSON.parse(store.requests[0] as string).length, countMax);
        assert.equal(store.jobs.length, groupCallsMax + 2);
      }
    },
  },
  {
    title: 'an add that is repeated alone has only the time that its group has left',
    async run() {
      const limitsMs: number[] = [];
      const add = createHttpAdd(async (_, timeoutMs) => {
        limitsMs.push(timeoutMs);
        await sleep(20);
        throw new ClusterError('permissionDenied', 'denied');
      }, longTimeoutMs);
      await addAll(add, [1, 2]);
      assert.deepEqual(
        limitsMs.map(limitMs => limitMs < (limitsMs[0] as number) - 10),
        [false, true, true],
      );
    },
  },
  {
    title: 'adds stop waiting for a group that gets no response',
    async run() {
      const store = new JobStore();
      const add = createHttpAdd(
        (text, timeoutMs) =>
          text.includes('lost') ? new Promise(() => undefined) : store.post(text, timeoutMs),
        200,
      );
      void addAll(add, ['lost', 'lost']);
      await nextTurn();
      assert.deepEqual(await addAll(add, [1, 2]), ['added', 'added']);
      assert.deepEqual(await addAll(add, [3, 4]), ['added', 'added']);
      assert.equal(store.requests.length, 3);
    },
  },
];
