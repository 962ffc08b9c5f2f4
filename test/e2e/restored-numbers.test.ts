import { join } from 'node:path';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { call, restoreInto } from '../fixtures/cluster-operations.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { openClient } from '../sdk/client/conformance.ts';

test('headers and commands take the numbers that a restored cluster issues', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const cli = createCliRunner(() => cluster);
  const backup = join(cluster.folder, 'saved.backup');
  await cli.run('backup', backup);
  await cluster.kill('n0', 'client');
  cluster.wipe('n0');
  await restoreInto(cluster, backup);
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());

  const { revision } = await client.kv.put('mode', 'on');
  const { first, last } = await client.log.append([{}, { good: true }], { stream: 'a' });
  const { lease } = await call<{ lease: number }>(cluster, 'POST', '/v1/leases', {
    ttlMs: 600_000,
  });
  await cluster.send('POST', '/v1/txn', '{"then":[{"op":"open_consumer","name":"ledger"}]}');
  for (const number of [revision, first, lease]) t.is(String(number).length, 16);

  const etag = (await cluster.send('GET', '/v1/kv/mode')).headers.get('etag') ?? '';
  const write = () => cluster.send('PUT', '/v1/kv/mode', 'off', { 'if-match': etag });
  t.deepEqual([(await write()).status, (await write()).status], [200, 412]);

  const [min, max] = ['min', 'max'].map(
    bound => `--${bound}-mod-revision ${revision} --${bound}-create-revision ${revision}`,
  );
  const outputs: Readonly<Record<string, string>> = {
    [`kv GET mode --revision ${revision}`]: 'on\n',
    [`kv LIST --revision ${revision} ${min} ${max}`]: 'mode on\n',
    [`kv SET session ada --lease ${lease}`]: 'OK\n',
    [`kv INCR copy ${revision}`]: `${revision}\n`,
    [`kv COMPACT ${revision}`]: `${revision}\n`,
    [`lease keep-alive ${lease} --once`]: `${lease}`,
    [`lease show ${lease}`]: 'session',
    [`lease revoke ${lease}`]: '1\n',
    [`log --from ${last}`]: `${last}\t{"good":true}\n`,
    [`log --stream a --after ${first}`]: `${last}\t{"good":true}\n`,
    [`consumer move ledger ${last}`]: `to ${last}\n`,
    [`trim --stream a --before ${last}`]: 'trimmed 1 entry',
  };
  for (const [line, output] of Object.entries(outputs)) {
    const { code, text } = await cli.run(...(line.split(' ') as [string]));
    t.true(code === 0 && text.includes(output), `${line}: ${text}`);
  }
});
