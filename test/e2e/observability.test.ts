import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

type Details = {
  leader: string;
  term: number;
  leaders: { term: number; leader: string }[];
  members: {
    id: string;
    sync_reason: string | null;
    gossip: { server: string; direct: boolean }[] | null;
    totals: { writes: number } | null;
    latency: Record<string, { counts: number[] }> | null;
  }[];
};
type Page = { next: string | null; count: number };

const slowRequestMs = 1000;
const scope = new TeardownScope();
let cluster: TestCluster;
test.before(async () => {
  const limits = { slowRequestMs };
  cluster = await TestCluster.start(scope, { timing: 'wan', hasProxies: true, limits });
});
test.after.always(() => scope.end());

const post = (path: string, body: object) => cluster.send('POST', path, JSON.stringify(body));
const getDetails = async () => (await cluster.get<Details>('/v1/cluster?details=true')).body;

test.serial(
  'a write that waits for paused followers is logged with its request ID and a slow commit',
  async t => {
    const leader = await cluster.leader();
    const followers = cluster.ids.filter(id => id !== leader);
    const lastIndex = async () => {
      const { body } = await cluster.get<{ facts: { last: { index: number } }[] }>(
        `/v1/gossip?server=${leader}`,
      );
      return body.facts[0]?.last.index ?? 0;
    };
    await until(
      'a first write',
      async () => (await cluster.send('PUT', '/v1/kv/a', '1')).status < 300,
    );
    // On a loaded machine, the rate limit may have been used up by other requests.
    const line = await until('a log line', async () => {
      const indexBefore = await lastIndex();
      for (const id of followers) cluster.signal(id, 'SIGSTOP');
      const write = cluster.send('PUT', '/v1/kv/confidential', '1', { 'x-deadline-ms': '30000' });
      await until('the append', async () => (await lastIndex()) > indexBefore);
      await wait(slowRequestMs);
      for (const id of followers) cluster.signal(id, 'SIGCONT');
      const pattern = new RegExp(`slow request ${(await write).headers.get('x-request-id')}.*`);
      return until('its line', () => pattern.exec(cluster.output('client'))?.[0], 3000).catch(
        () => undefined,
      );
    });
    t.regex(line, /PUT \/v1\/kv\/\*key returned 20\d after \d+ ms/);
    t.true(Number(/cluster (\d+) ms/.exec(line)?.[1]) >= slowRequestMs, line);
    t.true(Number(/committed in (\d+) ms/.exec(line)?.[1]) >= slowRequestMs / 2, line);
    t.false(cluster.output('client').includes('confidential'));
    const { body: metrics } = await cluster.send('GET', '/metrics');
    t.regex(metrics, /^gossip_raft_slow_requests_total [1-9]/m);
    t.regex(
      metrics,
      new RegExp(
        `^gossip_raft_server_commit_seconds_sum\\{server="${leader}"\\} ([1-9]|0\\.[5-9])`,
        'm',
      ),
    );
  },
);

test.serial('queues are paged by name on request, with their rates', async t => {
  await post(
    '/v1/jobs',
    ['p-c', 'p-a', 'q', 'p-d'].map(queue => ({ queue, payload: 1 })),
  );
  await cluster.send('PATCH', '/v1/queues/p-b', '{"paused":true}');
  type Queue = { queue: string; per_second: { added: { last_minute: number } } };
  const list = async (query: string) => {
    const { body } = await cluster.get<Page & { queues: Queue[] }>(`/v1/queues?${query}`);
    return [body.queues.map(({ queue }) => queue), body.count, body.next];
  };
  t.deepEqual(await list('prefix=p-&limit=3'), [['p-a', 'p-b', 'p-c'], 4, 'p-d']);
  t.deepEqual(await list('start=p-d'), [['p-d', 'q'], 5, null]);
  t.deepEqual(await list(''), [['p-a', 'p-b', 'p-c', 'p-d', 'q'], undefined, undefined]);
  await until('the rate', async () => {
    const { body } = await cluster.get<Queue>('/v1/queues/q');
    return body.per_second.added.last_minute === 1 / 60;
  });
});

test.serial('idle workers are listed on request, until their claim ends', async t => {
  await post('/v1/jobs/claim', { worker: 'busy', queues: ['q'], leaseMs: 600_000 });
  const claim = post('/v1/jobs/claim', { worker: 'idle', queues: ['x', 'y'], waitMs: 60_000 });
  const list = async (query: string) =>
    (await cluster.get<Page & { workers: object[] }>(`/v1/workers?${query}`)).body;
  await until('the idle worker', async () => (await list('idle=true')).count === 2);
  t.like(await list('idle=true&limit=1'), {
    workers: [{ worker: 'busy', state: 'busy', jobs: 1 }],
    next: 'idle',
  });
  t.like(await list('idle=true&start=idle'), {
    workers: [{ worker: 'idle', state: 'idle', jobs: 0, waiting: 1, queues: ['x', 'y'] }],
    next: null,
  });
  t.deepEqual((await list('')).workers, [{ worker: 'busy', jobs: 1, role: 'worker' }]);
  t.like(await list('idle=true&consistency=local'), { code: 'badParameter' });
  await post('/v1/jobs', { queue: 'y', payload: 1 });
  await claim;
  t.like(await list('idle=true&start=idle'), { workers: [{ state: 'busy', waiting: 0 }] });
});

test.serial(
  'the details show latencies, a cut link, a leader change and an unreachable server',
  async t => {
    const { leader, term, members } = await getDetails();
    const { latency, totals } = members.find(({ id }) => id === leader) ?? {};
    const measured = Object.entries(latency ?? {}).filter(([, { counts }]) => counts.some(Boolean));
    t.deepEqual(
      measured.map(([name]) => name),
      ['disk_sync', 'replication', 'commit', 'apply'],
    );
    t.true((totals?.writes ?? 0) >= 5);

    const [cutOff = '', other = ''] = cluster.ids.filter(id => id !== leader);
    cluster.partition(leader, cutOff);
    const member = await until('the detour', async () =>
      (await getDetails()).members.find(({ sync_reason }) => sync_reason === 'leaderUnreachable'),
    );
    t.is(member.id, cutOff);
    t.deepEqual(
      member.gossip?.filter(({ direct }) => direct).map(({ server }) => server),
      [other],
    );

    await until(
      'a transfer',
      async () => (await post('/v1/leader/transfer', { to: other })).status === 200,
    );
    await cluster.kill(cutOff);
    const details = await getDetails();
    t.like(details.leaders.slice(-2), [
      { leader, term },
      { leader: other, term: details.term },
    ]);
    t.like(
      details.members.find(({ id }) => id === cutOff),
      { gossip: null, latency: null },
    );
  },
);

test.serial("a continuous backup's wait for new entries is not a slow request", async t => {
  const idle = await TestCluster.start(t, { count: 1, limits: { slowRequestMs: 900 } });
  const after = (await idle.view()).members?.[0]?.applied_index;
  t.is((await idle.send('GET', `/v1/backup/log?after=${after}`)).status, 200);
  await idle.view();
  t.notRegex(idle.output('client'), /slow request .*backup/);
});
