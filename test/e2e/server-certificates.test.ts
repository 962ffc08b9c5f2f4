import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

function waitForLog(cluster: TestCluster, pattern: string, ids = cluster.ids) {
  const read = (): string => ids.map(id => cluster.output(id)).join('');
  return until(pattern, () => new RegExp(pattern).test(read())).catch(cause => {
    throw new Error(`no "${pattern}" in:\n${read()}`, { cause });
  });
}

test.serial('replacing or removing a member revokes its certificate', async t => {
  const limits = { snapshotIntervalBytes: 65_536 };
  const cluster = await TestCluster.start(t, { security: 'require', timing: 'default', limits });
  const cli = createCliRunner(() => cluster);
  const leader = await cluster.leader();
  const name = cluster.ids.find(id => id !== leader) ?? '';
  const change = (verb: string) =>
    cli.run('member', verb, name, '--token-file', cluster.security.tokenFile);
  const twice = (verb: string): string => `(${verb} the certificate \\w+ of ${name}[^]*){2}`;
  await waitForLog(cluster, `registered the certificate \\w+ of ${name}`);

  await cluster.kill(name);
  cluster.wipe(name);
  cluster.startServer(name);
  for (let count = 0; count < 20; count += 1) await cluster.put([{ text: 'x'.repeat(60_000) }]);
  await waitForLog(cluster, 'belongs to another data directory.*tls issue', [name]);
  const replacePromise = change('replace');
  await waitForLog(cluster, `certificate \\w+ of ${name} is revoked`, [name]);
  t.is((await cluster.view()).members.find(({ id }) => id === name)?.standing, 'awaited');
  await cluster.security.issue({ kind: 'server', name }, { days: 0.25 });
  const replaceResult = await replacePromise;
  t.is(replaceResult.code, 0, replaceResult.text);
  await waitForLog(cluster, 'fetched the snapshot', [name]);
  await waitForLog(cluster, twice('registered'));

  await waitForLog(cluster, 'warn.*the certificate .* expires on', [name]);
  const metrics = await (await cluster.fetch('/metrics')).text();
  const pattern = new RegExp(`validity_seconds\\{server="${name}",kind="server"\\} (\\d+)`);
  t.is(Math.round(Number(pattern.exec(metrics)?.[1]) / 3600), 6);

  // A server that was down during its removal learns of it despite the revocation.
  await cluster.kill(name);
  t.is((await change('remove')).code, 0);
  await waitForLog(cluster, twice('revoked'));
  cluster.startServer(name);
  t.is(await cluster.waitForExit(name), 0);
});

test.serial(
  'a server that last ran with mandatory TLS refuses to start without a "security" section until it has run with mode "off"',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1, security: 'require' });
    const path = join(cluster.folder, 'n0.json');
    const document = JSON.parse(readFileSync(path, 'utf8'));
    const start = (security: object | undefined): void => {
      writeFileSync(path, JSON.stringify({ ...document, security }));
      cluster.startServer('n0');
    };
    start(document.security);
    await waitForLog(cluster, 'listens on');
    await cluster.kill('n0');
    start(undefined);
    t.is(await cluster.waitForExit('n0'), 1);
    await waitForLog(cluster, 'has no "security" section');
    start({ mode: 'off' });
    await waitForLog(cluster, '(listens on[^]*){2}');
    await cluster.kill('n0');
    start(undefined);
    await waitForLog(cluster, '(listens on[^]*){3}');
  },
);
