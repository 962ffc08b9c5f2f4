import { rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import test from 'ava';
import { loadConfiguration } from '../../src/config/load-configuration.ts';
import { CredentialStore } from '../../src/security/credential-store.ts';
import { listCertificatesInUse, listExpiryConditions } from '../../src/security/expiry.ts';
import { findIdentityError, parseIdentity, sharedIdentity } from '../../src/security/identity.ts';
import { CertificateAuthority } from '../../src/security/issuing/certificate-authority.ts';
import { toKeyPairFiles, writeFiles } from '../../src/security/issuing/write-files.ts';
import { identityFiles } from '../../src/security/tls-files.ts';
import {
  createToken,
  formatTokenDigest,
  parseToken,
  parseTokenDigest,
} from '../../src/security/token.ts';
import { isDialingTls } from '../../src/transport/grpc/dialer.ts';
import { until } from '../fixtures/until.ts';
import { createStore, n0, n1 } from './scratch.ts';

test('CredentialStore reloads without a restart when security is enabled in the configuration file or the certificate is renewed', async t => {
  const { store, security, writeMode } = await createStore(t, undefined);
  const changes: string[] = [];
  store.onChange((current, previous) => changes.push(`${previous.mode} ${current.mode}`));
  writeMode('accept');
  const tls = await until('the certificates', () => store.current.tls);
  writeMode('connect');
  store.reload();
  store.reload();
  t.is(store.current.tls, tls);
  const { key } = await security.issue(n0);
  await until('the new key', () => store.current.tls?.own?.key === key);
  t.deepEqual(changes, ['off accept', 'accept connect', 'connect connect']);
});

test('CredentialStore throws on an invalid certificate or key at startup; on reload it warns once and keeps the previous credentials', async t => {
  const { store, security, path, warnings } = await createStore(t, 'require');
  const { authority, directory } = security;
  const [valid, other] = [await authority.issue(n0), await authority.issue(n1)];
  const cases = [
    [other, /n0\.pem: the certificate names server n1, expected server n0/],
    [await authority.issue(n0, { days: -1 }), /n0\.pem: .* expired on/],
    [await (await CertificateAuthority.create('other')).issue(n0), /not signed by a trusted CA/],
    [{ ...valid, key: other.key }, /n0\.key is not the key of/],
    [{ ...valid, key: valid.key.slice(0, 90) }, /n0\.key contains no valid private key/],
    [{ ...valid, cert: valid.cert.slice(0, 90) }, /n0\.pem: certificate 1 is corrupt/],
    [{ ...valid, cert: '' }, /n0\.pem contains no certificate/],
  ] as const;
  const before = store.current;
  for (const [pair, message] of cases) {
    writeFiles(toKeyPairFiles(directory, n0, pair));
    t.throws(() => new CredentialStore({ path }, { identity: n0 }), { message });
    for (let poll = 0; poll < 3; poll += 1) store.reload();
    t.is(store.current, before);
    t.is(warnings.length, 1);
    t.regex(warnings.pop() ?? '', message);
  }
});

test('CredentialStore stays in security mode "require" when the configuration file is deleted, invalid or loses its security section', async t => {
  const { store, path, writeMode } = await createStore(t, 'require');
  for (const edit of [
    () => writeMode(undefined),
    () => writeFileSync(path, '{'),
    () => rmSync(path),
  ]) {
    edit();
    store.reload();
    t.is(store.current.mode, 'require');
  }
  writeMode('off');
  store.reload();
  t.like(store.current, { mode: 'off', tls: undefined });
});

test('CredentialStore switches from security mode "connect" to "require" on reload even if the CA certificate file is missing', async t => {
  const { store, security, writeMode } = await createStore(t, 'connect');
  rmSync(security.caFile);
  writeMode('require');
  store.reload();
  t.is(store.current.mode, 'require');
});

test('a switch from "off" to "require" with invalid files fails closed until it is undone or they are fixed', async t => {
  const { store, security, writeMode, warnings } = await createStore(t, 'off');
  rmSync(security.caFile);
  for (const mode of ['require', 'accept', 'require', 'require'] as const) {
    writeMode(mode);
    store.reload();
    t.is(store.current.mode, mode === 'require' ? mode : 'off');
    t.is(isDialingTls({ store, hasToken: false }), mode === 'require');
  }
  t.regex(warnings.join(), /ca\.pem does not exist.*connections are refused/);
  writeFileSync(security.caFile, security.authority.pem);
  await until('the certificates', () => store.current.tls?.own);
});

test("parseIdentity returns an identity only if a certificate's subject alternative names contain exactly one valid gossip-raft:// URI", t => {
  const uri = 'URI:gossip-raft://server/n0';
  t.deepEqual(parseIdentity(`DNS:a, URI:spiffe://a/b, ${uri}`), n0);
  const invalid = [
    undefined,
    `${uri}/x`,
    `${uri}, ${uri}1`,
    `DNS:"a\\u002c ${uri}"`,
    'URI:gossip-raft://root/n0',
  ];
  for (const names of invalid) t.is(parseIdentity(names), undefined);
});

test('parseToken returns the ID and hash of a well-formed access token, and undefined for a malformed one', t => {
  const { token, ...digest } = createToken();
  t.deepEqual(parseToken(token), digest);
  t.deepEqual(parseTokenDigest(formatTokenDigest(digest)), digest);
  for (const text of ['', `${token}\n`, token.slice(0, -1)]) t.is(parseToken(text), undefined);
});

test('a server prefers its own certificate to a shared one, which is valid for servers only', async t => {
  const { store, security, path } = await createStore(t, 'require');
  await security.issue(sharedIdentity);
  store.reload();
  t.deepEqual(store.current.tls?.own?.identity, n0);
  rmSync(identityFiles(security.directory, n0).cert);
  await until('the shared certificate', () => store.current.tls?.own?.identity?.name === '*');
  const gateway = { kind: 'gateway' } as const;
  rmSync(identityFiles(security.directory, gateway).cert);
  t.throws(() => new CredentialStore({ path }, { identity: gateway }), { message: /gateway\.pem/ });
  t.is(findIdentityError(sharedIdentity, n1), undefined);
  t.truthy(findIdentityError(sharedIdentity, { kind: 'user', name: 'ann' }));
  t.truthy(findIdentityError({ kind: 'user', name: '*' }, { kind: 'user', name: 'ann' }));
  t.truthy(findIdentityError({ kind: 'gateway', name: '*' }, n1));
});

test('only a server reads security.adminTokenFile, and refuses one without a token', async t => {
  const { path } = await createStore(t, 'require');
  const tokenPath = `${path}.token`;
  const load = (security: object, options: object = { identity: n0 }) => {
    writeFileSync(path, JSON.stringify({ nodes: { n0: ':1' }, security }));
    const store = new CredentialStore(loadConfiguration(path), options);
    store.close();
    return store.current.adminTokenHash;
  };
  const security = { adminTokenFile: basename(tokenPath) };
  t.is(load(security, {}), undefined);
  t.throws(() => load(security), { message: /does not exist; check security\.adminTokenFile/ });
  writeFileSync(tokenPath, 'secret');
  t.throws(() => load(security), { message: /contains no token/ });
  const token = createToken();
  writeFileSync(tokenPath, `\ufeff${token.token}\r\n`);
  const adminTokenHash = formatTokenDigest(token);
  t.is(load(security), adminTokenHash);
  t.throws(() => load({ ...security, adminTokenHash }), { message: /not both/ });
});

test('the remedy for an expired shared certificate does not issue one for a single server', async t => {
  const { store } = await createStore(t, 'require');
  const certificates = listCertificatesInUse(store.current.tls).slice(0, 1);
  const [report] = listExpiryConditions({ server: 'n0', isShared: true }, certificates, 1e13);
  t.regex(report?.remedy ?? '', /tls issue server '\*'/);
});
