import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expectResult } from '../../../src/api/core/operation-result.ts';
import { RequestProblem } from '../../../src/api/core/problem.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { isAppend, listBatches } from '../../../src/machines/journal/appends.ts';
import { singleOperation, type Transaction } from '../../../src/machines/runtime/transaction.ts';
import type { JobFence } from '../../../src/sdk/client/transactions/fence.ts';
import type { TxnOperation } from '../../../src/sdk/client/transactions/operations.ts';
import {
  prepareTransaction,
  runTransaction,
} from '../../../src/sdk/client/transactions/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { InMemoryGateway } from '../../gateway/in-memory-gateway.ts';
import { AppendCluster } from './append-cluster.ts';
import { respondWithResult, withMockGateways } from './mock-gateways.ts';
import { range } from './streams.ts';

const lost = new ClusterError('outcomeUnknown', 'lost');
const outcomes = (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map(call =>
      call.then(
        () => 'stored',
        error => (typeof error.code === 'string' ? error.code : error.name),
      ),
    ),
  );

async function waitTurns(count: number): Promise<void> {
  for (const _ of range(count)) await nextTurn();
}

/** A cluster that applies nothing until it is released. */
function createHeldCluster() {
  let release = (): void => undefined;
  const released = new Promise<void>(resolve => {
    release = resolve;
  });
  return { cluster: new AppendCluster(apply => released.then(apply)), release };
}

const transact = ({ session }: AppendCluster, ...success: TxnOperation[]) =>
  runTransaction(session, prepareTransaction('test', { success }), {});

/** Adds and claims the jobs `0`, `1` and so on, and returns their fences. */
async function claimJobs(cluster: AppendCluster, count: number): Promise<JobFence[]> {
  const jobs = range(count).map(n => ({ id: `${n}`, queue: 'q', payload: n }));
  await transact(cluster, { op: 'addJobs', jobs });
  const takers = [{ id: 'c', worker: 'w', queues: ['q'], max: count, leaseMs: undefined }];
  const claim = singleOperation({ op: 'jobs.claim', takers });
  const { result } = await cluster.transact(claim, { timeoutMs: 1000 });
  assert.ok(result.type === 'done');
  cluster.requests.length = 0;
  const { tokens } = expectResult('jobs.claim', result.answers[0]);
  return tokens.map((token, n) => ({ job: `${n}`, token }));
}

const appendFenced = ({ log }: AppendCluster, fences: readonly JobFence[]): Promise<string[]> =>
  outcomes(fences.map((fence, n) => log.append([{ n }], { stream: `s${n}`, fence })));

const toBatches = ({ success }: Transaction) => success.filter(isAppend).flatMap(listBatches);
const hasList = ({ success }: Transaction): boolean =>
  success.some(({ op }) => op === 'journal.appendBatches');

export const appendCases: readonly Case[] = [
  {
    title:
      'concurrent appends share one transaction, with one operation for neighbours in a stream',
    async run() {
      const { log, requests } = new AppendCluster();
      await Promise.all(range(64).map(n => log.append([{ n }])));
      await Promise.all(range(64).map(n => log.append([{ n }], { stream: `s${n}`, after: 0 })));
      assert.deepEqual(
        requests.map(({ success }) => success.length - 1),
        [1, 64],
      );
    },
  },
  {
    title: 'each concurrent append keeps its own batch, stream, trace and condition',
    async run() {
      const { log, requests } = new AppendCluster();
      const calls = range(64).map(n => ({
        count: 1 + (n % 3),
        stream: `s${n >> 3}`,
        trace: n % 16 < 8 ? undefined : `{"id":"${n >> 1}"}`,
      }));
      await Promise.all(
        calls.map(({ count, stream, trace }) =>
          log.append(Array(count).fill({}), { stream, ...(trace && { trace: JSON.parse(trace) }) }),
        ),
      );
      assert.deepEqual(
        requests.map(request => toBatches(request).map(({ data: _, ...batch }) => batch)),
        [calls],
      );
      const guarded = [{ after: 0 }, {}].map(after => log.append([{}], { stream: 's0', ...after }));
      assert.deepEqual(await outcomes(guarded), ['streamConflict', 'stored']);
    },
  },
  {
    title: 'concurrent appends keep their batches and order if the previous release refuses a list',
    async run() {
      const refusals = [new ClusterError('level', 'old'), new RequestProblem('wrongShape', '', '')];
      for (const refusal of refusals) {
        const cluster = new AppendCluster(async (apply, request) =>
          hasList(request) ? Promise.reject(refusal) : apply(),
        );
        for (const start of [0, 50])
          await Promise.all(range(50).map(n => cluster.log.append([{ n: start + n }])));
        assert.deepEqual(cluster.numbers, range(100));
        assert.deepEqual(cluster.requests.map(hasList), [true, false, false]);
        assert.deepEqual(
          cluster.requests.map(request => toBatches(request).length),
          [50, 50, 50],
        );
      }
    },
  },
  {
    title: 'a stored list is not stored again through a gateway of the previous release',
    async run() {
      const cluster: AppendCluster = new AppendCluster(async (apply, request) => {
        if (!hasList(request)) return apply();
        if (cluster.requests.length > 1) throw new RequestProblem('wrongShape', '', '');
        apply();
        throw lost;
      });
      const calls = range(2).map(n => cluster.log.append([{ n }]));
      assert.deepEqual(await outcomes(calls), ['outcomeUnknown', 'outcomeUnknown']);
      assert.deepEqual(cluster.numbers, [0, 1]);
    },
  },
  {
    title: 'appends with idempotency keys do not wait for each other',
    async run() {
      const { cluster, release } = createHeldCluster();
      const calls = range(50).map(n => cluster.log.append([{ n }], { idempotencyKey: `k${n}` }));
      await nextTurn();
      assert.equal(cluster.requests.length, 50);
      release();
      await Promise.all(calls);
      assert.deepEqual(cluster.numbers, range(50));
    },
  },
  {
    title: 'a repeated idempotency key does not let a later append pass an earlier one',
    async run() {
      const cluster: AppendCluster = new AppendCluster(apply =>
        waitTurns(cluster.requests.length === 2 ? 20 : 0).then(apply),
      );
      const repeat = () => cluster.log.append([{ n: 0 }], { idempotencyKey: 'k' });
      await repeat();
      await Promise.all([
        cluster.log.append([{ n: 1 }]),
        repeat().then(() => cluster.log.append([{ n: 2 }])),
      ]);
      assert.deepEqual(cluster.numbers, range(3));
    },
  },
  {
    title: 'a repeated idempotency key does not make the later appends travel twice',
    async run() {
      const cluster = new AppendCluster();
      const append = (n: number) => cluster.log.append([{ n }], { idempotencyKey: `k${n}` });
      await append(0);
      const results = await Promise.all([1, 0, 2, 3].map(append));
      assert.deepEqual(results[1], { first: 1, last: 1 });
      assert.deepEqual([cluster.numbers, cluster.requests.length], [range(4), 5]);
    },
  },
  {
    title: 'a condition sees the earlier appends of its client, even if its request arrives first',
    async run() {
      const cluster: AppendCluster = new AppendCluster(apply =>
        waitTurns(Math.max(0, 5 - cluster.requests.length)).then(apply),
      );
      const calls = [0, 0, 1, 2].map((after, n) =>
        cluster.log.append([{ n }], { stream: 's', after }),
      );
      assert.deepEqual(await outcomes(calls), ['stored', 'streamConflict', 'stored', 'stored']);
    },
  },
  {
    title: 'a late copy of a group that was rejected as too early stores nothing',
    async run() {
      let applyLate = (): unknown => assert.fail('no request was lost');
      const cluster: AppendCluster = new AppendCluster(async apply => {
        const { requests } = cluster;
        if (requests.length === 2) {
          applyLate = apply;
          throw lost;
        }
        while (requests.length < 3) await nextTurn();
        return apply();
      });
      const first = cluster.log.append([{ n: 0 }], { idempotencyKey: 'k' });
      await Promise.all([first, cluster.log.append([{ n: 1 }])]);
      assert.throws(applyLate, /callExpired/);
      assert.deepEqual(cluster.numbers, [0, 1]);
    },
  },
  {
    title: 'a denied stream fails only its own append',
    async run() {
      const cluster = new AppendCluster(async (apply, { success }) => {
        if (success.every(operation => Object(operation).stream !== 'denied')) return apply();
        throw new ClusterError('permissionDenied', 'denied');
      });
      const calls = ['a', 'denied', 'a', 'b'].map((stream, n) =>
        cluster.log.append([{ n }], { stream }),
      );
      assert.deepEqual(await outcomes(calls), ['stored', 'permissionDenied', 'stored', 'stored']);
      assert.deepEqual(
        cluster.numbers.filter(n => n < 3),
        [0, 2],
      );
    },
  },
  {
    title: 'a lost fence fails only its own append',
    async run() {
      const { log } = new AppendCluster();
      const calls = [{}, { fence: { name: 'lock', token: 1 } }, {}].map(options =>
        log.append([{}], options),
      );
      assert.deepEqual(await outcomes(calls), ['stored', 'staleToken', 'stored']);
    },
  },
  {
    title: 'appends with different fences share one transaction',
    async run() {
      const cluster = new AppendCluster();
      await appendFenced(cluster, await claimJobs(cluster, 200));
      assert.deepEqual(cluster.numbers, range(200));
      assert.equal(cluster.requests.length, 1);
    },
  },
  {
    title: 'a cancelled job and an earlier attempt cannot append, and the rest of their group can',
    async run() {
      const cluster = new AppendCluster();
      const fences = await claimJobs(cluster, 8);
      await transact(cluster, { op: 'cancelJob', id: '5' });
      const earlier = { job: '7', token: 1 };
      const expected = [...range(8).map(n => (n === 5 ? 'staleToken' : 'stored')), 'staleToken'];
      assert.deepEqual(await appendFenced(cluster, [...fences, earlier]), expected);
      assert.deepEqual(new Set(cluster.numbers), new Set([0, 1, 2, 3, 4, 6, 7]));
    },
  },
  {
    title: 'a lost fence after a lost response leaves no append of its group in doubt',
    async run() {
      let losesResponse = false;
      const cluster = new AppendCluster(async apply => {
        const response = apply();
        if (!losesResponse) return response;
        losesResponse = false;
        throw lost;
      });
      const fences = await claimJobs(cluster, 2);
      await transact(cluster, { op: 'cancelJob', id: '0' });
      losesResponse = true;
      assert.deepEqual(await appendFenced(cluster, fences), ['staleToken', 'stored']);
      assert.deepEqual(cluster.numbers, [1]);
    },
  },
  {
    title: 'a conflict after a lost attempt is unknown for an append with its own key',
    async run() {
      const cluster: AppendCluster = new AppendCluster(async apply =>
        cluster.requests.length === 1 ? Promise.reject(lost) : apply(),
      );
      const call = cluster.log.append([{}], { stream: 's', after: 1, idempotencyKey: 'k' });
      await assert.rejects(call, { code: 'outcomeUnknown' });
    },
  },
  {
    title: 'a waiting append that is cancelled or times out is not stored, and later ones are',
    async run() {
      const { cluster, release } = createHeldCluster();
      const controller = new AbortController();
      const first = cluster.log.append([{ n: 0 }]);
      await nextTurn();
      const ended = outcomes(
        [{ signal: controller.signal }, { timeoutMs: 20 }].map(options =>
          cluster.log.append([{ n: -1 }], options),
        ),
      );
      const entry = { n: 1 };
      const last = cluster.log.append([entry]);
      entry.n = -1;
      await waitTurns(2);
      assert.equal(cluster.requests.length, 1);
      controller.abort();
      assert.deepEqual(await ended, ['AbortError', 'overloaded']);
      release();
      await Promise.all([first, last]);
      assert.deepEqual(cluster.numbers, [0, 1]);
    },
  },
  {
    title:
      'an append that is cancelled in flight is unknown, and the rest of its request continues',
    async run() {
      const { cluster, release } = createHeldCluster();
      const controller = new AbortController();
      const cancelled = cluster.log.append([{}], { signal: controller.signal });
      const other = cluster.log.append([{}]);
      await nextTurn();
      controller.abort();
      await assert.rejects(cancelled, { code: 'outcomeUnknown' });
      release();
      assert.deepEqual(await other, { first: 2, last: 2 });
    },
  },
  {
    title: 'closing the client ends its appends in flight as unknown, and rejects the waiting ones',
    async run() {
      const { log, session, requests } = createHeldCluster().cluster;
      const sent = log.append([{}]);
      await nextTurn();
      const waiting = log.append([{}]);
      await waitTurns(2);
      await Promise.all([
        assert.rejects(sent, { code: 'outcomeUnknown' }),
        assert.rejects(waiting, { name: 'ClientClosedError' }),
        session.close(),
      ]);
      assert.equal(requests.length, 1);
    },
  },
  {
    title: 'a lone append sends the same request as a transaction, so that its key can be repeated',
    run: () =>
      withMockGateways(
        [(_, response) => respondWithResult(response, {})],
        async ({ client, requests }) => {
          const [target, fence] = [
            { stream: 's', after: 1, history: 'h' },
            { name: 'l', token: 1 },
          ];
          await client.log.append([{ n: 1 }], { ...target, fence });
          await client.transaction(
            { success: [{ op: 'append', entries: [{ n: 1 }], ...target }] },
            { fence },
          );
          const [append, transaction] = requests.map(({ url, body }) => url + body);
          assert.equal(append, transaction);
        },
      ),
  },
  {
    title: 'POST /v1/txn checks "follows", and a retry may omit it',
    async run() {
      const gateway = new InMemoryGateway();
      const id = crypto.randomUUID();
      const post = async (
        query: string,
        key: string,
        operation = '{"op":"put_all","entries":[{}]}',
      ) =>
        (
          await gateway.post(`/v1/txn?${query}`, `{"then":[${operation}]}`, {
            'content-type': 'application/json',
            'idempotency-key': key,
          })
        ).status;
      assert.equal(await post(`follows=${id}`, 'b'), 412);
      assert.equal(await post(`batch=${id}`, 'a'), 200);
      assert.equal(await post(`follows=${id}`, 'b'), 200);
      assert.equal(await post('', 'b'), 200);
      assert.equal(await post('batch=1', 'c'), 400);
      assert.equal(await post(`batch=${id}`, 'c', '{"op":"get","key":"k"}'), 400);
    },
  },
  {
    title: 'POST /v1/txn stores each array of "put_batches" as an append, and refuses other shapes',
    async run() {
      const gateway = new InMemoryGateway();
      const post = (batches: string, colon = ':') =>
        gateway.post('/v1/txn', `{"then":[{"op":"put_batches","batches"${colon}${batches}}]}`, {
          'content-type': 'application/json',
        });
      const tooMany = JSON.stringify(Array(1001).fill([{}]));
      // With a space, the gateway parses the entries instead of scanning them.
      for (const colon of [':', ' : ']) {
        assert.equal((await post('[[{}], [{},{}]]', colon)).status, 200);
        for (const batches of ['[]', '[[]]', '[{}]', '[[{}],1]', '[[{},1]]', '{}', tooMany])
          assert.equal((await post(batches, colon)).status, 422, batches);
      }
    },
  },
];
