import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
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
