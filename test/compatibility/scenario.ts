import type { TestCluster } from '../fixtures/test-cluster.ts';

/*
 * The requests behind the recorded data. Each round writes under its own name: `snapshot` is in the
 * snapshot, `tail` in the log after it, and `new` is written after the data is opened again.
 * Recorded responses are matched by position, so append new requests at the end of `probe`.
 */

export type Exchange = {
  readonly request: string;
  readonly status: number;
  readonly body: unknown;
};

const dayMs = 24 * 60 * 60 * 1000;
/** The first requests to a cold server on a busy machine can miss the default deadline. */
const longDeadline = { 'x-deadline-ms': '60000' };

/** An HTTP client that keeps every response. */
export class RecordingClient {
  readonly exchanges: Exchange[] = [];
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  /** `request` is the method and the path. Throws unless the status is 2xx. */
  async send<Body>(request: string, input?: unknown, headers = {}): Promise<Body> {
    const { status, body } = await this.attempt(request, input, headers);
    // The scenarios mean their losses, but also run against releases that refuse "confirm".
    if (Object(body).code === 'unconfirmedLoss') {
      this.exchanges.pop();
      return await (input === undefined
        ? this.send(`${request}&confirm=true`, input, headers)
        : this.send(request, { ...Object(input), confirm: true }, headers));
    }
    if (status >= 300) throw new Error(`${request}: ${status} ${JSON.stringify(body)}`);
    return body as Body;
  }

  /** Reads a page across removed entries. Up to 0.10.0, the recorded request did that by default. */
  async readRemaining(request: string): Promise<void> {
    const exchange = await this.attempt(`${request}&allowTruncated=true`);
    this.exchanges[this.exchanges.indexOf(exchange)] = { ...exchange, request };
  }

  async attempt(request: string, input?: unknown, headers = {}): Promise<Exchange> {
    const [method = '', path = ''] = request.split(' ');
    const isRaw = typeof input === 'string' || input instanceof Uint8Array;
    const content = isRaw ? input : JSON.stringify(input);
    const response = await this.#cluster.send(method, path, content, {
      ...longDeadline,
      ...headers,
    });
    const isJson = response.headers.get('content-type')?.includes('json');
    const body = isJson ? JSON.parse(response.body) : response.body;
    const exchange = { request, status: response.status, body };
    this.exchanges.push(exchange);
    return exchange;
  }
}

/** Writes to every state machine except services, which need an agent. */
export async function writeRound(http: RecordingClient, name: string): Promise<void> {
  await appendOnce(http, name);
  await http.send('POST /put_key', { round: name });
  await writeKeys(http, name);
  await writeLeasesAndLocks(http, name);
  await writeJobs(http, name);
  const schedule = { cron: '0 3 29 2 *', timezone: 'Europe/Berlin', missed: 'skip', payload: [1] };
  await http.send(`PUT /v1/schedules/${name}`, { ...schedule, queue: name, overlap: 'skip' });
  await http.send(`PUT /v1/schedules/${name}-removed`, schedule);
  await http.send(`DELETE /v1/schedules/${name}-removed`);
}

const appendOnce = (http: RecordingClient, name: string) =>
  http.send<{ batch: string }>(
    'POST /put_all',
    [{ name }, { text: 'Grüße 🌍', list: [1.5, null] }],
    {
      'idempotency-key': name,
    },
  );

async function writeKeys(http: RecordingClient, name: string): Promise<void> {
  const key = `${name}/text`;
  await http.send(`PUT /v1/kv/${key}`, 'first');
  await http.send(`PUT /v1/kv/${key}?prev=true`, 'zweiter Wert: ä');
  await http.send(`PUT /v1/kv/${name}/binary`, Uint8Array.of(0, 255, 128));
  await http.send(`PUT /v1/kv/${name}/json?ttl=86400`, {}, { 'content-type': 'application/json' });
  await http.send(`POST /v1/kv/${name}/counter/incr?by=-7`);
  await http.send(`PUT /v1/kv/${name}/deleted/1`, 'deleted');
  await http.send(`DELETE /v1/kv?prefix=${name}/deleted/&prev=true`);
  await http.send('POST /v1/txn', {
    compare: [
      { key, version: 2 },
      { key, create_revision: 0, is: '>' },
      { key, mod_revision: 0, is: '!=' },
      { key, lease: 0 },
      { key, value: 'first' },
    ],
    else: [
      { op: 'put', key: `${name}/branch`, value: 'else' },
      { op: 'range', prefix: key },
      { op: 'put_all', entries: [{ transaction: name }] },
    ],
  });
}

async function writeLeasesAndLocks(http: RecordingClient, name: string): Promise<void> {
  const grant = async () =>
    (await http.send<{ lease: number }>('POST /v1/leases', { ttlMs: dayMs })).lease;
  const acquire = async (lock: string, input: object) =>
    (await http.send<{ token: number }>(`POST /v1/locks/${lock}/acquire`, input)).token;
  const [lease, revoked] = [await grant(), await grant()];
  await http.send(`PUT /v1/kv/${name}/leased?lease=${lease}`, 'attached');
  await http.send(`PUT /v1/kv/${name}/revoked?lease=${revoked}`, 'attached');
  await http.send(`DELETE /v1/leases/${revoked}`);
  await http.send('POST /v1/leases/keepalive', { leases: [lease, revoked] });
  const token = await acquire(name, { holder: 'ada', ttl: 3600 });
  await http.send(`POST /v1/locks/${name}/renew`, { token, ttl: 7200 });
  await http.attempt(`POST /v1/locks/${name}/acquire`, { holder: 'bob', ttl: 60 });
  await http.send('POST /v1/txn', {
    compare: [
      { lock: name, token },
      { lease, alive: true },
      { key: name, exists: true },
    ],
    else: [{ op: 'guard', lock: name, token }],
  });
  const releasedLock = await acquire(`${name}-released`, { holder: 'eve', lease });
  await http.send(`POST /v1/locks/${name}-released/release`, { token: releasedLock });
}

async function writeJobs(http: RecordingClient, queue: string): Promise<void> {
  const id = (name: string): string => `${queue}-${name}`;
  const job = (name: string, options = {}) => ({
    id: id(name),
    queue,
    payload: { name },
    ...options,
  });
  await http.send(`PATCH /v1/queues/${queue}`, {
    ...{ concurrency: 20, groupConcurrency: 15, maxJobs: 500, keep: { done: 50 } },
    rate: { count: 100, perMs: 1000 },
    defaults: { maxAttempts: 4, leaseMs: 3_600_000, backoff: { kind: 'fixed', ms: 3_600_000 } },
  });
  const settlements = {
    done: { action: 'complete', result: { sent: true } },
    dead: { action: 'fail', error: 'permanent', retry: false },
    failed: { action: 'fail', error: 'transient' },
    claimed: { action: 'heartbeat', progress: 40 },
    released: { action: 'release' },
  };
  const jobsToClaim = [...Object.keys(settlements), 'finished'].map(name => job(name));
  await http.send('POST /v1/jobs', jobsToClaim);
  const claim = { worker: id('worker'), queues: [queue], max: jobsToClaim.length };
  const { jobs } = await http.send<{ jobs: { token: number }[] }>('POST /v1/jobs/claim', claim);
  await http.send('POST /v1/jobs/settle', {
    jobs: Object.entries(settlements).map(([name, settlement], index) => ({
      id: id(name),
      token: jobs[index]?.token,
      ...settlement,
    })),
  });
  const heldClaim = { job: id('finished'), token: jobs.at(-1)?.token };
  await http.send('POST /v1/txn', {
    compare: [heldClaim, { key: queue, exists: true }],
    else: [{ op: 'complete_job', ...heldClaim, result: 1 }],
  });
  await http.send('POST /v1/jobs', [job('promoted', { delayMs: dayMs })]);
  await http.send('POST /v1/jobs/bulk', { action: 'promote', queue, state: 'scheduled' });
  // `probe` claims the ready job. A timeout during the probe would shift all later tokens.
  await http.send('POST /v1/jobs', [
    job('ready', { type: 'mail', group: 'tenant', priority: 5, timeoutMs: dayMs, ttlMs: dayMs }),
    job('scheduled', { delayMs: dayMs }),
    job('blocked', { after: [id('ready'), id('done')], ifDead: 'cancel' }),
    job('cancelled'),
  ]);
  await http.send(`DELETE /v1/jobs/${id('cancelled')}`);
}

/** Reads all recorded data, then continues to write on top of it. */
export async function probe(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  const lists = 'entries kv locks jobs queues workers schedules deployments nodes placements';
  for (const list of [...lists.split(' '), 'placement']) await http.send(`GET /v1/${list}`);
  for (const revision of [1, 6, 20]) await http.attempt(`GET /v1/kv?revision=${revision}`);
  const { leases } = await http.send<{ leases: { lease: number }[] }>('GET /v1/leases');
  for (const { lease } of leases) await http.send(`GET /v1/leases/${lease}`);
  for (const name of ['snapshot', 'tail']) {
    for (const kind of ['locks', 'queues', 'schedules', 'deployments']) {
      await http.send(`GET /v1/${kind}/${name}`);
    }
    for (const job of ['done', 'dead', 'failed', 'claimed', 'ready', 'blocked', 'blocked/after']) {
      await http.send(`GET /v1/jobs/${name}-${job}`);
    }
    const { batch } = await appendOnce(http, name);
    await http.send(`GET /v1/batches/${batch}`);
    await http.send('POST /v1/jobs/claim', { worker: 'next', queues: [name], max: 10 });
  }
  await writeRound(http, 'new');
  type View = { clients: { url: unknown }[]; conditions?: unknown };
  const view = await http.send<View>('GET /v1/cluster');
  // Conditions depend on the date and the machine, such as the age of the last backup.
  delete view.conditions;
  // The gateway and the server's etcd port connect in either order. Only the gateway has a URL.
  view.clients.sort((a, b) => Number(a.url === null) - Number(b.url === null));
  return http.exchanges;
}

/** Lists our metrics by name, and each series by its labels. */
export async function listMetrics(cluster: TestCluster): Promise<string[]> {
  const { body } = await cluster.send('GET', '/metrics');
  const samples = body.matchAll(/^(?:# TYPE )?(gossip_raft_\w+)(?:\{(.*)\})? /gm);
  const lines = [...samples].flatMap(([, name = '', labels = '']) => {
    const stable = labels.replaceAll(/\b(server|queue|le|method|route|status)="[^"]*"/g, '$1');
    return [name, [name, ...stable.split(',').sort((a, b) => (a < b ? -1 : 1))].join(' ').trim()];
  });
  return [...new Set(lines)];
}
