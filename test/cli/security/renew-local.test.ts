import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import test, { type ExecutionContext } from 'ava';
import { loadAuthority } from '../../../src/cli/security/issue.ts';
import { prepareSecureConfiguration } from '../../../src/cli/security/local-cluster.ts';
import { dayMs, hourMs } from '../../../src/common/units.ts';
import { toKeyPairFiles, writeFiles } from '../../../src/security/issuing/write-files.ts';
import { until } from '../../fixtures/until.ts';
import { createScratchFolder, n0 } from '../../security/scratch.ts';

const gateway = { kind: 'gateway', name: 'gateway' } as const;

function createProject(t: ExecutionContext) {
  const folder = createScratchFolder(t);
  const path = join(folder, 'cluster.json');
  writeFileSync(path, '{"nodes": {"n0": "localhost:1"}, "security": {"mode": "off"}}');
  const tls = join(folder, 'secure/tls');
  const lines: string[] = [];
  const prepare = (file = path) =>
    prepareSecureConfiguration(file, (level, text) => lines.push(`${level} ${text}`));
  const read = (name: string) => new X509Certificate(readFileSync(join(tls, `${name}.pem`)));
  const countDays = (name: string): number =>
    (Date.parse(read(name).validTo) - Date.parse(read(name).validFrom)) / dayMs;
  const issueForTenYears = async (): Promise<void> => {
    const authority = await loadAuthority(tls);
    for (const identity of [gateway, n0])
      writeFiles(
        toKeyPairFiles(tls, identity, await authority.issue(identity, { hosts: ['a.test'] })),
      );
  };
  return { folder, tls, lines, prepare, read, countDays, issueForTenYears };
}

test.serial(
  'dev --secure presents certificates of at most 825 days, also in an existing folder',
  async t => {
    const { prepare, read, countDays, issueForTenYears } = createProject(t);
    await prepare();
    const [ca, first] = [read('ca'), read('gateway')];
    for (const name of ['gateway', 'servers/n0']) t.true(countDays(name) <= 825, name);
    await prepare();
    t.is(read('gateway').serialNumber, first.serialNumber);

    await issueForTenYears();
    await prepare();
    for (const name of ['gateway', 'servers/n0']) {
      t.true(countDays(name) <= 825, name);
      t.true(read(name).verify(ca.publicKey), name);
      t.is(read(name).checkHost('a.test'), 'a.test');
    }
  },
);

test.serial('dev --secure renews its certificates while it runs', async t => {
  const { prepare, read } = createProject(t);
  mock.timers.enable({ apis: ['setInterval'] });
  t.teardown(() => mock.reset());
  await prepare();
  const expiresAtMs = Date.parse(read('gateway').validTo);
  const { now } = Date;
  mock.method(Date, 'now', () => now() + 300 * dayMs);
  mock.timers.tick(hourMs);
  t.true(await until('the renewal', () => Date.parse(read('gateway').validTo) > expiresAtMs));
});

test.serial(
  "dev --secure keeps another configuration's certificates, and starts without the CA key",
  async t => {
    const { folder, tls, lines, prepare, countDays, issueForTenYears } = createProject(t);
    const otherPath = join(folder, 'production.json');
    writeFileSync(otherPath, readFileSync(await prepare()));
    await issueForTenYears();
    await prepare(otherPath);
    rmSync(join(tls, 'ca.key'));
    await prepare();
    t.true(countDays('gateway') > 825);
    t.regex(lines.join('\n'), /warn cannot renew the certificates: .*ca\.key/);
  },
);
