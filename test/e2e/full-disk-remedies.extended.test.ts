import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { createClient } from '../../src/sdk/client.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { fillDisk, mountSmallDisk } from '../fixtures/small-disk.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const test = testUnless(missingNamespaces());

test('a token can be revoked while another program keeps the disk of the data, logs and mirrors full, across a restart', async t => {
  const disk = mountSmallDisk(t, 48);
  const options = {
    count: 1,
    security: 'require',
    hasTextRecords: true,
    hasDatabase: true,
  } as const;
  const cluster = await TestCluster.create(t, options);
  const root = join(disk, 'data');
  mkdirSync(root);
  symlinkSync(root, join(cluster.folder, 'data'));
  const send = (method: string, path: string, body?: string) =>
    cluster.send(method, path, body, { authorization: `Bearer ${cluster.security.adminToken}` });
  const waitForPut = (status: number) =>
    until(`a put to return ${status}`, async () => {
      const response = await send('PUT', '/v1/kv/a', '1').catch(() => undefined);
      return response?.status === status;
    });
  cluster.startServer('n0');
  cluster.startGateway();
  await waitForPut(200);
  const { id } = JSON.parse((await send('POST', '/v1/auth/tokens', '{"user":"admin"}')).body);

  const fillers = [fillDisk(disk, 'first')];
  await waitForPut(507);
  await cluster.kill('n0');
  fillers.push(fillDisk(disk, 'second'));
  cluster.startServer('n0');
  await waitForPut(507);
  fillers.push(fillDisk(disk, 'third'));
  t.is((await send('DELETE', `/v1/auth/tokens/${id}`)).status, 200);
  t.is((await send('DELETE', '/v1/kv/a')).status, 200);
  t.regex((await send('GET', '/v1/diagnostics')).body, /"diskFull"/);

  for (const filler of fillers) rmSync(filler);
  await waitForPut(200);
  await until('the log file to resume', () =>
    readFileSync(join(root, 'logs', 'n0.log'), 'utf8').includes('the disk has free space again'),
  );
});

test('a consumer that starts on a full disk reports that, and runs once there is space', async t => {
  const disk = mountSmallDisk(t, 48);
  const cluster = await TestCluster.create(t, { count: 1 });
  symlinkSync(disk, join(cluster.folder, 'data'));
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  const client = createClient({ endpoints: [cluster.url] });
  t.teardown(() => client.close());
  await client.log.append([{ n: 1 }]);
  const filler = fillDisk(disk, 'filler');
  await until('a refusal', async () => (await cluster.send('PUT', '/v1/kv/a', '1')).status === 507);

  const errors: unknown[] = [];
  const consumed: unknown[] = [];
  const onError = (error: unknown) => {
    errors.push(error);
    rmSync(filler, { force: true });
  };
  const running = client.log.consume('late', entries => consumed.push(...entries), { onError });
  await Promise.race([running, until('the entry', () => consumed.length > 0)]);
  t.like(errors[0], { code: 'diskFull' });
  t.like(consumed, [{ seq: 1, data: { n: 1 } }]);
});
