import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { RequestListener } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import type { SettleRequest } from '../../../src/api/jobs/settle-request.ts';
import type { Query } from '../../../src/requests/jobs/calls.ts';
import { rejectForeignJob } from '../../../src/requests/jobs/owners.ts';
import type { JobBackend } from '../../../src/sdk/jobs/backend/backend.ts';
import { HttpBackend } from '../../../src/sdk/jobs/backend/http-backend.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { LeaseRenewerHandle } from '../../../src/sdk/jobs/renewal/lease-renewer-handle.ts';
import { readCompletion } from '../../../src/sdk/jobs/renewal/read-completion.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { respond, withMockGateways } from '../client/mock-gateways.ts';
import { withMockGateway } from './mock-gateway.ts';

/** Closes a worker that has claimed one job; returns the actions that it sent for the job. */
async function closeWorker(maxAttempts: number, when: 'unstarted' | 'running'): Promise<string[]> {
  const job = { id: 'a', token: 1, max_attempts: maxAttempts, lease_ms: 600_000, timeout_ms: null };
  const actions: string[] = [];
  const requests = new EventEmitter();
  const gateway: RequestListener = async (request, response) => {
    requests.emit(request.url ?? '');
    const { jobs = [] } = (await json(request).catch(() => ({}))) as { jobs?: SettleRequest[] };
    if (request.url === '/v1/jobs/settle') actions.push(...jobs.map(({ action }) => action));
    const result = request.url === '/v1/jobs/claim' ? job : { accepted: true, standing: 'held' };
    response.end(JSON.stringify({ jobs: [result] }));
  };
  await withMockGateway(gateway, async url => {
    let hasStarted = false;
    const worker = new Worker(url, 'q', (_, { signal }) => {
      hasStarted = true;
      return once(signal, 'abort');
    });
    await once(requests, '/v1/jobs/claim');
    if (when === 'running') await until('the handler', () => hasStarted);
    await worker.close({ graceMs: 0 });
    assert.equal(hasStarted, when === 'running');
  });
  return actions;
}

export const workerSafetyCases: readonly Case[] = [
  {
    title: "a job that another worker has completed does not count as this worker's completion",
    run: async () => {
      const job = { attempts: [{ token: 2, end: 'done' }], result: 7 };
      const backend = { get: async () => job } as unknown as JobBackend;
      assert.deepEqual(await readCompletion(backend, { id: 'a', token: 2 }, 1000), { result: 7 });
      assert.equal(await readCompletion(backend, { id: 'a', token: 1 }, 1000), undefined);
    },
  },
  {
    title:
      'a queue removes only its own jobs and schedules through a gateway of the previous release',
    run: async () => {
      const removals: string[] = [];
      const gateway: RequestListener = ({ method, url = '' }, response) => {
        if (url.includes('queue='))
          return void response.writeHead(400).end('{"code":"badParameter"}');
        if (method !== 'GET') removals.push(url);
        response.end(JSON.stringify({ leader: 'n0', queue: 'own', max_attempts: 1 }));
      };
      await withMockGateway(gateway, async url => {
        for (const name of ['other', 'own']) {
          const queue = new Queue(url, name);
          assert.equal(await queue.remove('a'), name === 'own');
          assert.equal(await queue.removeSchedule('a'), name === 'own');
        }
      });
      assert.deepEqual(removals, ['/v1/jobs/a/remove', '/v1/schedules/a']);
    },
  },
  {
    title: 'a queue does not cancel the job of another queue',
    run: async () => {
      const findOwner = (async () => ({ queue: 'own' })) as Query;
      const gateway: RequestListener = async ({ url = '' }, response) => {
        const queue = new URL(url, 'http://gateway').searchParams.get('queue') ?? 'own';
        try {
          await rejectForeignJob(findOwner, 'a', queue);
          response.end(JSON.stringify({ leader: 'n0' }));
        } catch (error) {
          response.writeHead(404).end(JSON.stringify({ code: Object(error).code }));
        }
      };
      await withMockGateway(gateway, async url => {
        await assert.rejects(new Queue(url, 'other').cancel('a'), { code: 'jobNotFound' });
        await new Queue(url, 'own').cancel('a');
      });
    },
  },
  {
    title: 'closing a worker fails a started job with maxAttempts 1 instead of releasing it',
    run: async () => assert.deepEqual(await closeWorker(1, 'running'), ['fail']),
  },
  {
    title: 'closing a worker releases a job with maxAttempts 1 whose handler has not started',
    run: async () => assert.deepEqual(await closeWorker(1, 'unstarted'), ['release']),
  },
  {
    title:
      'a retried write reuses its idempotency key, and its outcome stays unknown if the retry is rejected',
    run: async () => {
      const keys: unknown[] = [];
      const gateway: RequestListener = (request, response) => {
        if (keys.push(request.headers['idempotency-key']) === 1) response.destroy();
        else response.writeHead(507).end('{"code":"diskFull"}');
      };
      await withMockGateway(gateway, url =>
        assert.rejects(new Queue(url, 'q').add('a', 1), { outcome: 'unknown' }),
      );
      assert.deepEqual(keys, [String(keys[0]), keys[0]]);
    },
  },
  {
    title: 'add fails over instead of taking the response of another program for success',
    run: () =>
      withMockGateways(
        [
          (_, response) => respond(response, { ok: true }),
          (_, response) => respond(response, { id: 'j-1', state: 'ready', leader: 'n0' }),
        ],
        async ({ client }) => assert.equal((await new Queue(client, 'q').add('a', 1)).id, 'j-1'),
      ),
  },
  {
    title: 'a response that arrived while the event loop was blocked past its timeout is used',
    run: () =>
      withMockGateway(
        (_, response) => {
          response.end('{"jobs":[]}');
          setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200));
        },
        async url => {
          const backend = new HttpBackend([url], { requestTimeoutMs: 1000 });
          const options = { waitMs: 0, signal: new AbortController().signal };
          const claim = backend.claim({ worker: 'w', queues: ['q'], max: 1 }, options);
          assert.deepEqual(await claim.catch(({ code }) => code), []);
        },
      ),
  },
  {
    title: 'the jobs of a claim that is answered after its timeout are released',
    run: async () => {
      const events = new EventEmitter();
      const gateway: RequestListener = async (request, response) => {
        const body = await json(request);
        if (request.url === '/v1/jobs/claim') events.emit('claim', response);
        else events.emit('settle', body, response.end('{"jobs":[{"accepted":true}]}'));
      };
      await withMockGateway(gateway, async url => {
        const backend = new HttpBackend([url], { requestTimeoutMs: 500 });
        const options = { waitMs: 0, signal: new AbortController().signal };
        const [[response]] = await Promise.all([
          once(events, 'claim'),
          assert.rejects(backend.claim({ worker: 'w', queues: ['q'], max: 1 }, options)),
        ]);
        // This round trip follows anything that the client did to the claim's connection.
        await backend.settle([]);
        assert.equal(response.destroyed, false, 'the client gave up the claim');
        response.end('{"jobs":[{"id":"a","token":7}]}');
        const [body] = await once(events, 'settle', { signal: AbortSignal.timeout(10_000) });
        assert.deepEqual(body, { jobs: [{ id: 'a', token: 7, action: 'release' }] });
      });
    },
  },
  {
    title: 'closing a worker ends its wait for the late response to a claim',
    run: async () => {
      const events = new EventEmitter();
      await withMockGateway(
        (request, response) => events.emit('claim', response, request.resume()),
        async url => {
          const closing = new AbortController();
          const backend = new HttpBackend([url], { requestTimeoutMs: 500, signal: closing.signal });
          const options = { waitMs: 0, signal: new AbortController().signal };
          const [[response]] = await Promise.all([
            once(events, 'claim'),
            assert.rejects(backend.claim({ worker: 'w', queues: ['q'], max: 1 }, options)),
          ]);
          closing.abort();
          await until('the connection to close', () => response.destroyed, 10_000);
        },
      );
    },
  },
  {
    title: 'retryAll is not sent again after an unknown outcome',
    run: async () => {
      let requestCount = 0;
      const gateway: RequestListener = (_, response) => {
        requestCount += 1;
        if (requestCount === 1) response.destroy();
        else response.end('{"count":1,"dry_run":false}');
      };
      await withMockGateway(gateway, url =>
        assert.rejects(new Queue(url, 'q').retryAll({ state: 'dead' }), { outcome: 'unknown' }),
      );
    },
  },
  {
    title:
      'a worker that cannot create its renewal thread reports the error and still renews its leases',
    run: async () => {
      const events: string[] = [];
      const backend = {
        // A function cannot be cloned, so the thread's constructor throws.
        address: () => undefined,
        standings: () => new Promise(() => undefined),
        settle: async () => {
          events.push('renewed');
          return [{ accepted: true }];
        },
      };
      const heartbeats = new LeaseRenewerHandle(backend as unknown as JobBackend, {
        onLost: () => events.push('lost'),
        onThreadFailure: () => events.push('reported'),
      });
      heartbeats.begin([{ id: 'a', token: 1, leaseMs: 5000 }]);
      for (let polls = 0; polls < 100 && events.length < 2; polls += 1) await wait(50);
      await heartbeats.close();
      assert.deepEqual(events, ['reported', 'renewed']);
    },
  },
];
