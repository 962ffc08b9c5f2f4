import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { loadSecuredConfiguration } from '../../src/cli/security/configuration-file.ts';
import { initCluster, initSecurity } from '../../src/cli/security/init.ts';
import { issueCertificate } from '../../src/cli/security/issue.ts';
import { readLocalSerial } from '../../src/cli/security/local-certificates.ts';
import { setSecurityMode } from '../../src/cli/security/mode.ts';
import {
  finishRotation,
  reissueCertificates,
  startRotation,
} from '../../src/cli/security/rotate-ca.ts';
import { loadTlsMaterial } from '../../src/security/credentials.ts';
import type { ExpectedIdentity } from '../../src/security/identity.ts';
import { addRevocations } from '../../src/security/revocation-file.ts';
import { parseToken, parseTokenDigest } from '../../src/security/token.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestSecurity } from '../fixtures/test-security.ts';
import { runCli } from './run-cli.ts';
import { createScratchFolder, n0, type Owner } from './scratch.ts';

function createWorkspace(t: Owner) {
  const dir = createScratchFolder(t);
  const config = join(dir, 'cluster-configuration.json');
  const load = (identity: ExpectedIdentity = n0) =>
    loadTlsMaterial(loadSecuredConfiguration(config).security, { identity });
  return { dir, config, load };
}

test.serial(
  'the init command writes secrets to owner-only files, does not print them and does not overwrite existing files',
  async t => {
    const { dir, config, load } = createWorkspace(t);
    const output = await runCli(dir, 'init --dir . --host raft.test n0=a.test:1');
    const token = readFileSync(join(dir, 'admin.token'), 'utf8').trim();
    const { security, allowedHosts } = loadSecuredConfiguration(config);
    t.is(security.mode, 'require');
    t.deepEqual(allowedHosts, ['a.test', 'raft.test']);
    t.deepEqual(parseToken(token), parseTokenDigest(security.adminTokenHash ?? ''));
    t.false((output + readFileSync(config, 'utf8')).includes(token));
    for (const file of ['admin.token', 'tls/ca.key', 'tls/gateway.key', 'tls/servers/n0.key']) {
      t.is(statSync(join(dir, file)).mode.toString(8), '100600');
    }
    const before = load();
    await t.throwsAsync(initCluster(['n0=a:1'], { dir, name: 'x' }), { message: /already exists/ });
    await t.throwsAsync(issueCertificate({ ...n0, name: '../ca' }, { config }), {
      message: /a name/,
    });
    t.deepEqual(load(), before);
  },
);

test.serial(
  'the init command rejects a malformed or duplicate server name or address and writes no files',
  async t => {
    const { dir } = createWorkspace(t);
    const cases = [
      [['n0'], /NAME=HOST:PORT/],
      [['n0=a'], /expected an address/],
      [['n0=0.0.0.0:1'], /others can reach/],
      [['n0=a:1', 'n0=a:2'], /listed twice/],
      [['n0=a:1', 'n1=a:1'], /already used/],
    ] as const;
    for (const [servers, message] of cases) {
      await t.throwsAsync(initCluster(servers, { dir, name: 'x' }), { message });
    }
    t.deepEqual(readdirSync(dir), []);
  },
);

test.serial(
  'the "security init" command keeps the other settings in the configuration file, and "security mode" cannot skip from accept to require',
  async t => {
    const { dir, config } = createWorkspace(t);
    writeFileSync(config, '\ufeff{"nodes": {"n0": "a:1"},\r\n"clusterName": "old"}');
    await runCli(dir, 'security init --mode accept');
    await t.throwsAsync(initSecurity({ config }), { message: /already has/ });
    t.throws(() => setSecurityMode('require', { config }), { message: /set "connect"/ });
    await runCli(dir, 'security mode connect');
    t.like(loadSecuredConfiguration(config), { clusterName: 'old', security: { mode: 'connect' } });
  },
);

test.serial('invalid TLS files prevent raising the security mode, but not lowering it', async t => {
  const { dir, config } = createWorkspace(t);
  const security = await TestSecurity.create(dir, []);
  await security.issue(n0, { days: -1 });
  writeFileSync(config, JSON.stringify({ nodes: { n0: 'a:1' }, security: { mode: 'accept' } }));
  t.throws(() => setSecurityMode('require', { config, force: true }), { message: /expired/ });
  t.is(loadSecuredConfiguration(config).security.mode, 'accept');
  await runCli(dir, 'security mode off');
  t.is(loadSecuredConfiguration(config).security.mode, 'off');
});

test.serial(
  'CA rotation works without the old CA key, preserves certificate host names and rejects steps run out of order',
  async t => {
    const { dir, config, load } = createWorkspace(t);
    const security = await TestSecurity.create(dir, []);
    const alice = { kind: 'user', name: 'alice' } as const;
    await security.issue(n0, { hosts: ['extra.test', 'fd00::2'] });
    await security.issue(alice);
    writeFileSync(
      config,
      JSON.stringify({ nodes: { n0: `127.0.0.1:${await freePorts(1)}` }, security: {} }),
    );
    const altNames = () =>
      new X509Certificate(load().own?.cert ?? '').subjectAltName
        ?.split(', ')
        .sort((a, b) => a.localeCompare(b));
    const before = altNames();
    rmSync(join(dir, 'tls/ca.key'));
    await t.throwsAsync(reissueCertificates({ config }), { message: /rotate-ca start/ });
    await runCli(dir, 'tls rotate-ca start');
    const [old, next] = load().authorities;
    t.is(load().own?.rootFingerprint, old?.fingerprint);
    await t.throwsAsync(startRotation({ config }), { message: /in progress/ });
    t.throws(() => finishRotation({ config }), { message: /locked out/ });
    await runCli(dir, 'tls rotate-ca reissue');
    await runCli(dir, 'tls rotate-ca finish');
    await runCli(dir, 'tls issue server n0');
    for (const identity of [n0, alice, { kind: 'gateway' } as const]) {
      t.deepEqual(load(identity).authorities, [next]);
    }
    t.deepEqual(altNames(), before);
  },
);

test.serial(
  'a second "rotate-ca reissue" deletes a pair that the first issued without knowing of a revocation',
  async t => {
    const { dir, config } = createWorkspace(t);
    const security = await TestSecurity.create(dir, ['n0']);
    const alice = { kind: 'user', name: 'alice' } as const;
    await security.issue(alice);
    const serial = readLocalSerial(security.directory, alice) ?? '';
    writeFileSync(
      config,
      JSON.stringify({ nodes: { n0: `127.0.0.1:${await freePorts(1)}` }, security: {} }),
    );
    await runCli(dir, 'tls rotate-ca start');
    t.regex(await runCli(dir, 'tls rotate-ca reissue'), /^Reissued .*user alice/);
    addRevocations(security.directory, [{ serial, name: 'user alice', expiresAtMs: 0 }]);
    t.regex(await runCli(dir, 'tls rotate-ca reissue'), /Deleted the new pair of user alice/);
    t.false(existsSync(join(dir, 'tls/users/alice.key')));
    await runCli(dir, 'tls rotate-ca finish');
  },
);

test.serial('a CA rotation reissues a shared certificate with its hosts', async t => {
  const { dir, config, load } = createWorkspace(t);
  await runCli(dir, `init --dir . n0=localhost:${(await freePorts(1))[0]}`);
  rmSync(join(dir, 'tls/servers'), { recursive: true });
  await runCli(dir, 'tls issue server * --host *.raft.shop.svc');
  const before = load().own?.rootFingerprint;
  await startRotation({ config });
  await reissueCertificates({ config });
  finishRotation({ config });
  const { own } = load();
  t.is(own?.identity?.name, '*');
  t.not(own?.rootFingerprint, before);
  t.truthy(new X509Certificate(own?.cert ?? '').checkHost('raft-7.raft.shop.svc'));
});
