import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { runCli } from '../security/run-cli.ts';

const smallHeap = ['--max-old-space-size=128'];
const largeValue = 'x'.repeat(1_000_000);

test('a non-voter with too little memory joins only if forced, and then costs no history or writes', async t => {
  const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
  const write = (key: string) => cluster.send('PUT', `/v1/kv/${key}`, largeValue);
  const { revision } = JSON.parse((await write('key')).body);
  for (let n = 0; n < 34; n += 1) await write(n < 10 ? 'key' : `key${n}`);
  const getQuota = async () => (await cluster.view()).members[0]?.memory_quota_bytes;
  const quota = await until('the quota', getQuota);
  const waitForCondition = (code: string) =>
    until(code, async () => (await cluster.view()).conditions.find(other => other.code === code));

  await cluster.planMembers(['n0', 'n1']);
  cluster.nonVoters.add('n1');
  cluster.writeConfigFiles('n1');
  cluster.startServer('n1', smallHeap);
  const address = `localhost:${cluster.addressOf('n1').port}`;
  const add = `member add n1 ${address} --non-voter --config client.json`;
  const message = /n1 cannot join: its memory budget is 32 MiB.*--force/;
  await t.throwsAsync(runCli(cluster.folder, add), { message });
  const { status, body } = await cluster.send('PUT', '/v1/members/n1', JSON.stringify({ address }));
  t.is(status, 409);
  t.regex(body, message);

  await runCli(
    cluster.folder,
    `${add.replace('--config client.json', `--url ${cluster.url}`)} --force`,
  );
  t.deepEqual((await waitForCondition('memberTooSmall')).servers, ['n1']);
  await until('the log line', () => cluster.output('n0').includes('condition memberTooSmall'));
  t.is(await getQuota(), quota);
  t.is((await write('new')).status, 201);
  t.is((await cluster.send('GET', `/v1/kv/key?revision=${revision}`)).status, 200);
  t.regex(await runCli(cluster.folder, 'status --config client.json'), /^memory .*, set by n0$/m);
});
