import test from 'ava';
import { EventReader } from '../fixtures/event-reader.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the jobs HTTP API against real servers: long polling, disconnects and leader failure. */

type Job = {
  readonly id: string;
  readonly token: number;
  readonly attempt: number;
  readonly state: string;
  readonly result?: unknown;
  readonly attempts: readonly { readonly end: string }[];
};
type JsonResponse = { readonly status: number; readonly body: Record<string, unknown> };

/** A minimal client for the jobs HTTP API. Its jobs have leases that outlast the test. */
class JobsApi {
  readonly #url: string;

  constructor({ url }: TestCluster) {
    this.#url = url;
  }

  async request(
    method: string,
    path: string,
    body?: object,
    signal?: AbortSignal,
  ): Promise<JsonResponse> {
    const response = await fetch(`${this.#url}${path}`, {
      method,
      headers: { 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(signal === undefined ? {} : { signal }),
    });
    return { status: response.status, body: (await response.json()) as JsonResponse['body'] };
  }

  async add(job: object): Promise<string> {
    const { status, body } = await this.request('POST', '/v1/jobs', { leaseMs: 600_000, ...job });
    if (status !== 201) throw new Error(JSON.stringify(body));
    return String(body['id']);
  }

  /** Long-polls for one job. */
  async claim(queue: string, signal?: AbortSignal): Promise<Job | undefined> {
    const claimBody = { worker: 'w', queues: [queue], waitMs: 30_000 };
    const { body } = await this.request('POST', '/v1/jobs/claim', claimBody, signal);
    return (body['jobs'] as Job[] | undefined)?.[0];
  }

  sendAction({ id, token }: Job, action: string, fields: object = {}): Promise<JsonResponse> {
    return this.request('POST', `/v1/jobs/${id}/${action}`, { token, ...fields });
  }

  async job(id: string, query = ''): Promise<Job> {
    return (await this.request('GET', `/v1/jobs/${id}${query}`)).body as Job;
  }

  /** Waits until `count` claim requests are waiting at the gateway. */
  waitForWorkers(count: number): Promise<boolean> {
    return until(`${count} waiting workers`, async () => {
      const { body } = await this.request('GET', '/v1/workers');
      return body['waiting_here'] === count;
    });
  }
}

const scope = new TeardownScope();
let cluster: TestCluster;
let api: JobsApi;

test.before(async () => {
  cluster = await TestCluster.start(scope);
  api = new JobsApi(cluster);
  // A new cluster accepts jobs only after it has raised its feature level.
  await until('the first job to be accepted', () =>
    api.add({ queue: 'first', payload: 1 }).catch(() => undefined),
  );
});
test.after.always(async () => {
  await scope.end();
});

test.serial(
  'a long-polling worker receives a newly added job, and a client long-polling that job receives its result',
  async t => {
    const claimed = api.claim('wakes');
    await api.waitForWorkers(1);
    const { body: metrics } = await cluster.send('GET', '/metrics');
    t.regex(metrics, /^gossip_raft_job_waiters 1$/m);
    t.regex(metrics, /^gossip_raft_server_machine\{.*machine="jobs",figure="ready"\} \d/m);
    const id = await api.add({ queue: 'wakes', payload: { n: 1 } });
    const finishedJob = api.job(id, '?wait=30');
    const job = (await claimed) as Job;
    t.like(job, { id, attempt: 1, payload: { n: 1 } });
    t.is((await api.sendAction(job, 'complete', { result: [1] })).status, 200);
    t.like(await finishedJob, { state: 'done', result: [1] });
  },
);

test.serial(
  "the response to a worker's job heartbeat reports that the job was cancelled, and completing the job then returns 409",
  async t => {
    const id = await api.add({ queue: 'cancelled', payload: 1 });
    const job = (await api.claim('cancelled')) as Job;
    t.like(await api.sendAction(job, 'heartbeat'), { status: 200, body: { cancelled: false } });
    t.is((await api.request('DELETE', `/v1/jobs/${id}`)).status, 200);
    t.like(await api.sendAction(job, 'heartbeat'), { status: 200, body: { cancelled: true } });
    t.like(await api.sendAction(job, 'complete'), { status: 409, body: { code: 'staleToken' } });
    t.is((await api.job(id)).state, 'cancelled');
  },
);

test.serial(
  'GET /v1/jobs/events streams job state changes and resumes after the event given in Last-Event-ID',
  async t => {
    const events = new EventReader(`${cluster.url}/v1/jobs/events?queue=told`);
    await until('the start event', () => events.ofType('start').length > 0);
    await api.add({ queue: 'told', payload: 1 });
    await api.sendAction((await api.claim('told')) as Job, 'complete');
    await until('the done event', () => events.ofType('done').length > 0);
    events.close();
    const stateEvents = events.events.filter(
      ({ event }) => event !== 'progress' && event !== 'start',
    );
    t.deepEqual(
      stateEvents.map(({ event }) => event),
      ['ready', 'claimed', 'done'],
    );
    const resumeHeaders = { 'last-event-id': String(stateEvents[0]?.id) };
    const resumedReader = new EventReader(
      `${cluster.url}/v1/jobs/events?queue=told`,
      resumeHeaders,
    );
    await until('the done event after resuming', () => resumedReader.ofType('done').length > 0);
    resumedReader.close();
    t.deepEqual(resumedReader.ofType('ready'), []);
    t.deepEqual(resumedReader.ofType('claimed'), stateEvents.slice(1, 2));
  },
);

test.serial(
  'concurrent non-blocking POST /v1/jobs/claim requests each receive a different job',
  async t => {
    const payloads = Array.from({ length: 40 }, (_, index) => ({ queue: 'many', payload: index }));
    await api.request('POST', '/v1/jobs', payloads);
    const claimBody = { worker: 'w', queues: ['many'], waitMs: 0 };
    const claims = payloads.map(() => api.request('POST', '/v1/jobs/claim', claimBody));
    const jobs = (await Promise.all(claims)).flatMap(({ body }) => body['jobs'] as Job[]);
    t.is(new Set(jobs.map(({ id }) => id)).size, payloads.length);
    t.deepEqual((await api.request('POST', '/v1/jobs/claim', claimBody)).body['jobs'], []);
  },
);

test.serial(
  'a job goes to the next worker when a long-polling worker disconnects just as the job is added',
  async t => {
    for (let round = 0; round < 20; round += 1) {
      const disconnect = new AbortController();
      const abortedClaim = api.claim('hung-up', disconnect.signal).catch(() => 'hung up');
      await api.waitForWorkers(1);
      const added = api.add({ queue: 'hung-up', payload: round });
      disconnect.abort();
      const job = (await api.claim('hung-up')) as Job;
      t.is(await abortedClaim, 'hung up');
      t.like(job, { id: await added, attempt: 1, payload: round });
      t.is((await api.sendAction(job, 'complete')).status, 200);
    }
  },
);

test.serial(
  'when the leader is killed, no job is lost and no job result is accepted twice',
  async t => {
    await api.request(
      'POST',
      '/v1/jobs',
      Array.from({ length: 5 }, () => ({ queue: 'held', payload: 1 })),
    );
    const heldClaims = await Promise.all(Array.from({ length: 5 }, () => api.claim('held')));
    const jobs = 300;
    const accepted = new Map<string, number>();
    /** Processes jobs until all are done, retrying completions that fail with a 5xx status. */
    const work = async (): Promise<void> => {
      while (accepted.size < jobs) {
        const job = await api.claim('killed').catch(() => undefined);
        if (job === undefined) continue;
        const { status } = await until('a definite response to the completion', async () => {
          const response = await api.sendAction(job, 'complete', { result: job.token });
          return response.status < 500 ? response : undefined;
        });
        if (status === 200) accepted.set(job.id, (accepted.get(job.id) ?? 0) + 1);
      }
    };
    const workers = Array.from({ length: 20 }, work);
    await api.waitForWorkers(20);
    const add = async (index: number): Promise<void> => {
      const job = { queue: 'killed', id: `killed-${index}`, payload: index, leaseMs: 600_000 };
      await until('a job is added', async () => {
        return (await api.request('POST', '/v1/jobs', job)).status < 300;
      });
    };
    for (let index = 0; index < jobs; index += 10) {
      await Promise.all(Array.from({ length: 10 }, (_, next) => add(index + next)));
      if (index === jobs / 2) await cluster.kill(await cluster.leader());
    }
    await until('all jobs are done', () => accepted.size === jobs);
    // Claims made before the failover are still valid.
    for (const job of heldClaims) t.is((await api.sendAction(job as Job, 'complete')).status, 200);
    t.deepEqual(
      [...accepted].filter(([, count]) => count !== 1),
      [],
    );
    for (const id of accepted.keys()) {
      const { state, attempts } = await api.job(id);
      t.is(state, 'done', id);
      t.deepEqual(
        attempts.map(({ end }) => end),
        ['done'],
        id,
      );
    }
    // Add one job per worker to end the remaining long polls.
    for (let added = 0; added < workers.length; added += 1)
      await api.add({ queue: 'killed', payload: 0 });
    await Promise.all(workers);
  },
);
