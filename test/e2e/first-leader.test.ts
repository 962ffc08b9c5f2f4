import { join } from 'node:path';
import test from 'ava';
import { createToken } from '../../src/security/token.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const awaited = /once all listed servers run: waiting for n1, n2/;

test('before the first leader, the configured admin token shows the awaited servers and nothing else', async t => {
  const cluster = await TestCluster.create(t, { security: 'require' });
  cluster.startServer('n0');
  cluster.startGateway();
  const changes = await until('the status', async () => {
    const view = await cluster.view().catch(() => undefined);
    return view?.changes?.length ? view.changes : undefined;
  });
  t.regex(changes.join(), awaited);

  const { adminToken, tokenFile, caFile } = cluster.security;
  const targets = [
    ['--config', join(cluster.folder, 'client.json')],
    ['--url', cluster.url, '--ca', caFile],
  ];
  for (const command of ['status', 'doctor']) {
    for (const target of targets) {
      const { code, stdout, stderr } = await runCli([
        command,
        ...target,
        '--token-file',
        tokenFile,
      ]);
      t.is(code, 1);
      t.regex(stdout, awaited, stderr);
    }
  }

  const wrongSecret = adminToken.slice(0, -8) + createToken().token.slice(-8);
  for (const token of [createToken().token, wrongSecret]) {
    const headers = { authorization: `Bearer ${token}` };
    t.true((await cluster.send('GET', '/v1/cluster', undefined, headers)).status >= 400);
  }
  const headers = { 'x-deadline-ms': '1500' };
  t.is((await cluster.send('GET', '/v1/kv/key?consistency=local', undefined, headers)).status, 503);
});
