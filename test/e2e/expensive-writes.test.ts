import { join } from 'node:path';
import test from 'ava';
import type { Operation } from '../../src/machines/runtime/registry.ts';
import { connect } from '../../src/sdk/client.ts';
import { txn } from '../fixtures/commands.ts';
import { putSchedule } from '../fixtures/state-fillers.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const scope = new TeardownScope();
let cluster: TestCluster;

const transact = (body: object, deadlineMs = 60_000) =>
  cluster.send('POST', '/v1/txn', JSON.stringify(body), { 'x-deadline-ms': String(deadlineMs) });
const toBranch = (...operations: object[]) => Object.fromEntries([['then', operations]]);
const readCounter = async (key: string): Promise<number> =>
  Number((await cluster.send('GET', `/v1/kv/${key}`)).body);

/** A small request whose cost only the leader knows: it compares 5,000 keys, and then counts. */
const countExpensively = (key: string, deadlineMs?: number) =>
  transact(
    { compare: [{ prefix: 'table/', version: 1 }], ...toBranch({ op: 'incr', key, by: 1 }) },
    deadlineMs,
  );

test.before(async () => {
  cluster = await TestCluster.start(scope);
  for (let batch = 0; batch < 5; batch += 1) {
    const puts = Array.from({ length: 1000 }, (_, index) => ({
      op: 'put',
      key: `table/${batch}/${index}`,
      value: '',
    }));
    await transact(toBranch(...puts));
  }
});
test.after.always(() => scope.end());

test.serial(
  'cheap writes pass 300 expensive ones of the same gateway, each of which applies once',
  async t => {
    let doneCount = 0;
    const expensive = Array.from({ length: 300 }, () =>
      countExpensively('passed').finally(() => (doneCount += 1)),
    );
    await until('the expensive writes to start', () => doneCount >= 10);
    const cheap = await transact(
      toBranch({ op: 'get', key: 'passed' }, { op: 'put', key: 'cheap', value: '' }),
    );
    const responses = await Promise.all(expensive);
    t.deepEqual(new Set(responses.map(({ status }) => status)), new Set([200]));
    t.true(Number(JSON.parse(cheap.body).results[0].value) < 250);
    t.is(await readCounter('passed'), 300);
    // A slow link raises the budget, so an entry can have a few.
    t.true(new Set(responses.map(({ body }) => JSON.parse(body).index)).size > 100);
  },
);

test.serial('waiting writes apply once through a change of leader', async t => {
  let doneCount = 0;
  const expensive = Array.from({ length: 150 }, () =>
    countExpensively('moved').finally(() => (doneCount += 1)),
  );
  await until('the expensive writes to start', () => doneCount >= 10);
  const leader = await cluster.leader();
  await cluster.kill(leader);
  t.deepEqual(new Set((await Promise.all(expensive)).map(({ status }) => status)), new Set([200]));
  t.is(await readCounter('moved'), 150);
});

test.serial(
  'a write that gets no turn before its deadline is refused, and has no effect',
  async t => {
    const responses = await Promise.all(
      Array.from({ length: 1000 }, () => countExpensively('late', 1000)),
    );
    const count = (status: number): number =>
      responses.filter(response => response.status === status).length;
    t.true(count(429) > 0);
    t.is(count(200) + count(429) + count(504), 1000);
    await countExpensively('late');
    const appliedCount = (await readCounter('late')) - 1;
    t.true(appliedCount >= count(200) && appliedCount <= count(200) + count(504));
  },
);

test.serial('one transaction adds 30,000 jobs in three batches', async t => {
  const jobs = Array.from({ length: 10_000 }, (_, payload) => ({ payload }));
  const { status, body } = await transact(toBranch(...new Array(3).fill({ op: 'add_jobs', jobs })));
  t.is(status, 200);
  t.is(
    JSON.parse(body).results.flatMap((result: { jobs: unknown[] }) => result.jobs).length,
    30_000,
  );
});

test.serial(
  'a small message that is slow to validate is applied, and so are the writes after it',
  async t => {
    const client = connect({ config: join(cluster.folder, 'client.json') });
    t.teardown(() => client.close());
    const put = (index: number, timezone: string) => {
      const timing = { type: 'cron', pattern: `${index % 60} ${index % 23} 1 1 *`, timezone };
      const operation = { ...putSchedule(`schedule-${index}`, 2), timing } as Operation;
      return client.transact(txn(operation), { timeoutMs: 60_000 }).then(
        ({ result }) => result.type,
        error => error.code,
      );
    };
    const outcomes = await Promise.all([
      ...Array.from({ length: 300 }, (_, index) => put(index, 'Europe/Berlin')),
      put(300, 'Nowhere'),
    ]);
    t.deepEqual(outcomes, [...new Array(300).fill('done'), 'invalidOperation']);
    t.is(await put(301, 'UTC'), 'done');
  },
);
