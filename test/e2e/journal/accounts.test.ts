import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';

test('the accounts example keeps exact balances through kills, a resize and a restore', async t => {
  const cluster = await TestCluster.start(t, { limits: { snapshotIntervalBytes: 16_384 } });
  const cli = createCliRunner(() => cluster);
  const client = openClient(cluster, 'http');
  const crashes: string[] = [];
  function start(): ChildProcess {
    const program = spawn(process.execPath, ['docs/examples/keep-accounts.mjs', cluster.url]);
    program.stdout.resume();
    const errors = text(program.stderr);
    program.once('exit', async code => code !== null && crashes.push((await errors).slice(-2000)));
    return program;
  }
  const programs: ChildProcess[] = [start(), start(), start()];
  t.teardown(() => {
    for (const program of programs) program.kill('SIGKILL');
    return client.close();
  });

  /** Waits for progress, and compares the balances with the entries before the consumer's position. */
  async function checkBalances(): Promise<void> {
    const { last } = await client.log.read({ limit: 1 });
    const passed = async () => (await client.log.consumers()).some(({ next }) => next > last + 40);
    await until('the consumer', passed, 90_000);
    const operations =
      '{"op":"open_consumer","name":"balances","prefix":"accounts/"},{"op":"range","prefix":"balances/"}';
    const { body } = await cluster.send('POST', '/v1/txn', `{"then":[${operations}]}`);
    const [{ next }, { keys }] = JSON.parse(body).results;
    t.is(keys.length, 3);
    for (const { key, value } of keys) {
      const stream = key.replace('balances/', '');
      const { entries } = await client.log.read<{ amount: number; total: number }>({
        stream,
        limit: 10_000,
      });
      let total = 0;
      for (const { data } of entries.filter(({ seq }) => seq < next)) {
        total += data.amount;
        t.is(data.total, total);
      }
      t.is(Number(value), total);
    }
  }

  await checkBalances();
  for (let round = 0; round < 2; round += 1) {
    const active = await until('the active process', async () => {
      const [consumer] = await client.log.consumers();
      return programs.find(({ pid }) => consumer?.holder?.includes(`/${pid}#`));
    });
    active.kill('SIGKILL');
    programs.push(start());
    const leader = await cluster.leader();
    await cluster.kill(leader);
    cluster.startServer(leader);
    await checkBalances();
  }

  t.like(await cli.run('snapshot', '--erase'), { code: 0 });
  await cluster.resize(['n0', 'n1', 'n2', 'n3']);
  cluster.writeConfigFiles('client');
  const transfer = await cli.run('leader', 'transfer', 'n3');
  t.is(transfer.code, 0, transfer.text);
  await checkBalances();

  const file = join(cluster.folder, 'accounts.backup');
  t.like(await cli.run('backup', file), { code: 0 });
  const [firstEntry] = await cluster.entries();
  await checkBalances();
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.wipe(id);
  t.like(await cli.run('restore', file), { code: 0 });
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.leader();
  await checkBalances();
  t.deepEqual((await cluster.entries())[0], firstEntry);
  t.deepEqual(crashes, []);
});
