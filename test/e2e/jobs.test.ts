import test from 'ava';
import { EventReader } from '../fixtures/event-reader.ts';
import { Owner } from '../fixtures/owner.ts';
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
type Told = { readonly status: number; readonly body: Record<string, unknown> };

/** A minimal client for the jobs HTTP API. Its jobs have leases that outlast the test. */
class Door {
  readonly #url: string;

  constructor({ url }: TestCluster) {
    this.#url = url;
  }

  async ask(method: string, path: string, body?: object, signal?: AbortSignal): Promise<Told> {
    const response = await fetch(`${this.#url}${path}`, {
      method,
      headers: { 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(signal === undefined ? {} : { signal }),
    });
    return { status: response.status, body: (await response.json()) as Told['body'] };
  }

  async add(job: object): Promise<string> {
    const { status, body } = await this.ask('POST', '/v1/jobs', { leaseMs: 600_000, ...job });
    if (status !== 201) throw new Error(JSON.stringify(body));
    return String(body['id']);
  }

  /** Long-polls for one job. */
  async claim(queue: string, signal?: AbortSignal): Promise<Job | undefined> {
    const wanted = { worker: 'w', queues: [queue], waitMs: 30_000 };
    const { body } = await this.ask('POST', '/v1/jobs/claim', wanted, signal);
    return (body['jobs'] as Job[] | undefined)?.[0];
  }

  say({ id, token }: Job, action: string, more: object = {}): Promise<Told> {
    return this.ask('POST', `/v1/jobs/${id}/${action}`, { token, ...more });
  }

  async job(id: string, query = ''): Promise<Job> {
    return (await this.ask('GET', `/v1/jobs/${id}${query}`)).body as Job;
  }

  /** Waits until `count` claim requests are waiting at the gateway. */
  waiting(count: number): Promise<boolean> {
    return until(`${count} waiting workers`, async () => {
      const { body } = await this.ask('GET', '/v1/workers');
      return body['waiting_here'] === count;
    });
  }
}

const owner = new Owner();
let cluster: TestCluster;
let door: Door;

test.before(async () => {
  cluster = await TestCluster.start(owner);
  door = new Door(cluster);
  // A new cluster accepts jobs only after it has raised its feature level.
  await until('the first job to be accepted', () =>
    door.add({ queue: 'first', payload: 1 }).catch(() => undefined),
  );
});
test.after.always(async () => {
  await owner.end();
});

test.serial(
  'a new job wakes a waiting worker, and its result reaches a waiting client',
  async t => {
    const claimed = door.claim('wakes');
    await door.waiting(1);
    const { body: figures } = await cluster.send('GET', '/metrics');
    t.regex(figures, /^gossip_raft_job_waiters 1$/m);
    t.regex(figures, /^gossip_raft_server_machine\{.*machine="jobs",figure="ready"\} \d/m);
    const id = await door.add({ queue: 'wakes', payload: { n: 1 } });
    const rest = door.job(id, '?wait=30');
    const job = (await claimed) as Job;
    t.like(job, { id, attempt: 1, payload: { n: 1 } });
    t.is((await door.say(job, 'complete', { result: [1] })).status, 200);
    t.like(await rest, { state: 'done', result: [1] });
  },
);

test.serial('a heartbeat informs the worker that its job was cancelled', async t => {
  const id = await door.add({ queue: 'cancelled', payload: 1 });
  const job = (await door.claim('cancelled')) as Job;
  t.like(await door.say(job, 'heartbeat'), { status: 200, body: { cancelled: false } });
  t.is((await door.ask('DELETE', `/v1/jobs/${id}`)).status, 200);
  t.like(await door.say(job, 'heartbeat'), { status: 200, body: { cancelled: true } });
  t.like(await door.say(job, 'complete'), { status: 409, body: { code: 'staleToken' } });
  t.is((await door.job(id)).state, 'cancelled');
});

test.serial('job state changes are streamed as events and resume from Last-Event-ID', async t => {
  const events = new EventReader(`${cluster.url}/v1/jobs/events?queue=told`);
  await until('the start event', () => events.of('start').length > 0);
  await door.add({ queue: 'told', payload: 1 });
  await door.say((await door.claim('told')) as Job, 'complete');
  await until('the done event', () => events.of('done').length > 0);
  events.close();
  const told = events.events.filter(({ event }) => event !== 'progress' && event !== 'start');
  t.deepEqual(
    told.map(({ event }) => event),
    ['ready', 'claimed', 'done'],
  );
  const seen = { 'last-event-id': String(told[0]?.id) };
  const again = new EventReader(`${cluster.url}/v1/jobs/events?queue=told`, seen);
  await until('the done event after resuming', () => again.of('done').length > 0);
  again.close();
  t.deepEqual(again.of('ready'), []);
  t.deepEqual(again.of('claimed'), told.slice(1, 2));
});

test.serial('concurrent claims with waitMs 0 each receive a different job', async t => {
  const payloads = Array.from({ length: 40 }, (_, place) => ({ queue: 'many', payload: place }));
  await door.ask('POST', '/v1/jobs', payloads);
  const wanted = { worker: 'w', queues: ['many'], waitMs: 0 };
  const claims = payloads.map(() => door.ask('POST', '/v1/jobs/claim', wanted));
  const jobs = (await Promise.all(claims)).flatMap(({ body }) => body['jobs'] as Job[]);
  t.is(new Set(jobs.map(({ id }) => id)).size, payloads.length);
  t.deepEqual((await door.ask('POST', '/v1/jobs/claim', wanted)).body['jobs'], []);
});

test.serial('a job is not lost when a worker disconnects during its claim', async t => {
  for (let round = 0; round < 20; round += 1) {
    const gone = new AbortController();
    const lost = door.claim('hung-up', gone.signal).catch(() => 'hung up');
    await door.waiting(1);
    const added = door.add({ queue: 'hung-up', payload: round });
    gone.abort();
    const job = (await door.claim('hung-up')) as Job;
    t.is(await lost, 'hung up');
    t.like(job, { id: await added, attempt: 1, payload: round });
    t.is((await door.say(job, 'complete')).status, 200);
  }
});

test.serial('killing the leader loses no job and accepts no result twice', async t => {
  await door.ask(
    'POST',
    '/v1/jobs',
    Array.from({ length: 5 }, () => ({ queue: 'held', payload: 1 })),
  );
  const held = await Promise.all(Array.from({ length: 5 }, () => door.claim('held')));
  const jobs = 300;
  const accepted = new Map<string, number>();
  /** Processes jobs until all are done, retrying completions that fail with a 5xx status. */
  const work = async (): Promise<void> => {
    while (accepted.size < jobs) {
      const job = await door.claim('killed').catch(() => undefined);
      if (job === undefined) continue;
      const { status } = await until('a definite response to the completion', async () => {
        const said = await door.say(job, 'complete', { result: job.token });
        return said.status < 500 ? said : undefined;
      });
      if (status === 200) accepted.set(job.id, (accepted.get(job.id) ?? 0) + 1);
    }
  };
  const workers = Array.from({ length: 20 }, work);
  await door.waiting(20);
  const add = async (place: number): Promise<void> => {
    const job = { queue: 'killed', id: `killed-${place}`, payload: place, leaseMs: 600_000 };
    await until('a job is added', async () => {
      return (await door.ask('POST', '/v1/jobs', job)).status < 300;
    });
  };
  for (let place = 0; place < jobs; place += 10) {
    await Promise.all(Array.from({ length: 10 }, (_, next) => add(place + next)));
    if (place === jobs / 2) await cluster.kill(await cluster.leader());
  }
  await until('all jobs are done', () => accepted.size === jobs);
  // Claims made before the failover are still valid.
  for (const job of held) t.is((await door.say(job as Job, 'complete')).status, 200);
  t.deepEqual(
    [...accepted].filter(([, count]) => count !== 1),
    [],
  );
  for (const id of accepted.keys()) {
    const { state, attempts } = await door.job(id);
    t.is(state, 'done', id);
    t.deepEqual(
      attempts.map(({ end }) => end),
      ['done'],
      id,
    );
  }
  // Add one job per worker to end the remaining long polls.
  for (let left = 0; left < workers.length; left += 1)
    await door.add({ queue: 'killed', payload: 0 });
  await Promise.all(workers);
});
