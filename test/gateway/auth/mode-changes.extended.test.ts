import { rmSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { SecuredGateway } from './secured-gateway.ts';

test('a gateway that is secured while running is listed once, with an HTTPS address', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  t.like(await cluster.send('PUT', '/v1/kv/anonymous', 'x'), { status: 201 });
  await cluster.setSecurityMode('accept');
  await new SecuredGateway(cluster).waitUntilReady();
  t.like(await cluster.send('PUT', '/v1/kv/with-token', 'x'), { status: 201 });
  await until('a single HTTPS client', async () => {
    const response = await cluster.fetch('/v1/cluster');
    const { clients } = (await response.json()) as { clients: unknown[] };
    return clients.length === 1 && JSON.stringify(clients).includes('https://');
  });
});

test('mode "require" without TLS files refuses plaintext, and writes resume after each step back', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const { url } = cluster;
  const put = () =>
    fetch(`${url}/v1/kv/a`, { method: 'PUT', body: 'x' }).then(
      ({ ok }) => ok,
      () => false,
    );
  await cluster.setSecurityMode('off');
  const { ca, caFile } = cluster.security;
  rmSync(caFile);
  await cluster.setSecurityMode('require');
  await until('plaintext to be refused', async () => !(await put()));
  await until('the warning', () => cluster.output('n0').includes('connections are refused'));
  writeFileSync(caFile, ca);
  await new SecuredGateway(cluster).waitUntilReady();
  t.false(await put());
  for (const mode of ['connect', 'accept', 'off'] as const) {
    await cluster.setSecurityMode(mode);
    await until(`mode ${mode}`, () => cluster.output('n0').includes(`mode is "${mode}"`));
    await until(`a write in mode ${mode}`, put);
  }
});
