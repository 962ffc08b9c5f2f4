import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCredentials } from '../../src/cli/security/init.ts';
import { loadConfiguration } from '../../src/config/load-configuration.ts';
import { loadTlsMaterial } from '../../src/security/credentials.ts';
import { listCertificatesInUse, listExpiryConditions } from '../../src/security/expiry.ts';
import { writeFiles } from '../../src/security/issuing/write-files.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { createScratchFolder, n0, type Owner } from './scratch.ts';

const test = testUnless(missingProgram('openssl'));
const ecKey = 'ecparam -genkey -name prime256v1';

function createWorkspace(t: Owner) {
  const cwd = createScratchFolder(t);
  const read = (file: string) => readFileSync(join(cwd, file), 'utf8');
  const write = (file: string, text: string) => writeFileSync(join(cwd, file), text);
  const openssl = (line: string) =>
    execFileSync('openssl', line.split(' '), { cwd, encoding: 'utf8', stdio: 'pipe' });
  const createCa = (name: string, keyCommand: string, flags = ''): void => {
    write(`${name}.key`, openssl(keyCommand));
    const subject = `-utf8 -subj /C=DE/O=Müller,Inc/CN=${name}`;
    const usage = '-addext keyUsage=critical,keyCertSign';
    openssl(`req -x509 -key ${name}.key -out ${name}.pem ${subject} ${usage}${flags}`);
  };
  const init = async (cert?: string, key = 'own.key'): Promise<void> => {
    write(
      'cluster.json',
      JSON.stringify({ nodes: { n0: '[fd00::1]:1' }, allowedHosts: ['a.test'] }),
    );
    const own = cert === undefined ? {} : { caCert: join(cwd, cert), caKey: join(cwd, key) };
    const configuration = loadConfiguration(join(cwd, 'cluster.json'));
    writeFiles((await createCredentials(cwd, configuration, own)).files);
    loadTlsMaterial({ mode: 'require', tls: join(cwd, 'tls') }, { identity: n0 });
  };
  const verify = (root: string): void => {
    const checks = '-x509_strict -auth_level 2 -verify_hostname a.test -verify_ip fd00::1';
    for (const file of ['tls/servers/n0.pem', 'tls/gateway.pem']) {
      for (const purpose of ['sslserver', 'sslclient']) {
        openssl(`verify ${checks} -purpose ${purpose} -CAfile ${root} -untrusted ${file} ${file}`);
      }
    }
  };
  const load = () => loadTlsMaterial({ mode: 'require', tls: join(cwd, 'tls') }, { identity: n0 });
  return { load, read, write, openssl, createCa, init, verify };
}

test('server and gateway certificates issued by the generated CA pass "openssl verify -x509_strict"', async t => {
  const { init, verify } = createWorkspace(t);
  await init();
  t.notThrows(() => verify('tls/ca.pem'));
});

const keyCommands = {
  'RSA PKCS#1': 'genrsa -traditional 2048',
  'RSA PKCS#8': 'genpkey -algorithm RSA',
  'P-256 SEC1': ecKey,
  'P-384 PKCS#8': 'genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-384',
  'P-521 SEC1': 'ecparam -genkey -noout -name secp521r1',
  'Ed25519 PKCS#8': 'genpkey -algorithm ed25519',
};
for (const [format, command] of Object.entries(keyCommands)) {
  test(`certificates issued from a user-supplied CA with a key in ${format} format pass "openssl verify"`, async t => {
    const { createCa, init, verify, read } = createWorkspace(t);
    createCa('own', command);
    await init('own.pem');
    t.notThrows(() => verify('own.pem'));
    t.throws(() => read('tls/ca.key'), { code: 'ENOENT' });
  });
}

test('createCredentials rejects an intermediate CA without its root certificate, and accepts a PEM bundle of both with CRLF line endings', async t => {
  const { createCa, init, verify, read, write, openssl } = createWorkspace(t);
  createCa('root', 'genrsa 2048');
  createCa('own', ecKey, ' -CA root.pem -CAkey root.key -days 10');
  await t.throwsAsync(init('own.pem'), { message: /intermediate CA; append/ });
  const bundle = openssl('x509 -text -in root.pem') + read('own.pem') + read('own.key');
  write('bundle.pem', bundle.replaceAll('\n', '\r\n'));
  await init('bundle.pem', 'bundle.pem');
  verify('root.pem');
  t.notRegex(read('tls/ca.pem'), /PRIVATE/);
  t.is(
    openssl('x509 -noout -enddate -in tls/gateway.pem'),
    openssl('x509 -noout -enddate -in own.pem'),
  );
});

test('createCredentials rejects a user-supplied CA whose key is encrypted, mismatched or weak, or whose certificate is not a CA', async t => {
  const { createCa, init, read, openssl } = createWorkspace(t);
  createCa('own', ecKey);
  createCa('weak', 'genrsa 1024');
  createCa('leaf', ecKey, ' -addext basicConstraints=CA:FALSE');
  openssl('pkey -in own.key -aes256 -passout pass:test -out locked.key');
  await t.throwsAsync(init('own.pem', 'locked.key'), { message: /locked\.key is encrypted/ });
  await t.throwsAsync(init('own.pem', 'weak.key'), { message: /not the key of any certificate/ });
  await t.throwsAsync(init('weak.pem', 'weak.key'), { message: /rsa \(1024 bits\)/ });
  await t.throwsAsync(init('leaf.pem', 'leaf.key'), { message: /is not a CA/ });
  await t.throwsAsync(init('own.key', 'own.pem'), { message: /contains no certificate/ });
  t.throws(() => read('admin.token'), { code: 'ENOENT' });
});

test('the expiry of an intermediate CA is reported also if ca.pem holds only the root', async t => {
  const { createCa, init, load, read, write } = createWorkspace(t);
  createCa('root', ecKey, ' -days 1000');
  createCa('own', ecKey, ' -CA root.pem -CAkey root.key -days 10');
  write('bundle.pem', read('own.pem') + read('root.pem'));
  await init('bundle.pem');
  write('tls/ca.pem', read('root.pem'));
  const conditions = listExpiryConditions(
    { server: 'n0' },
    listCertificatesInUse(load()),
    Date.now() + 8 * 86_400_000,
  );
  t.regex(conditions.map(({ cause }) => cause).join(), /the intermediate CA ".*CN=own" expires on/);
});
