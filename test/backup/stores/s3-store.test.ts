import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { S3Store } from '../../../src/backup/stores/s3-store.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { until } from '../../fixtures/until.ts';
import { listing, toErrorXml } from './s3-cases.ts';

// AWS's provider reads the environment of the process. It must find nothing of this machine.
const folder = mkdtempSync(join(tmpdir(), 's3-store-'));
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: join(folder, 'config'),
  AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials'),
});
test.after.always(() => rmSync(folder, { recursive: true }));

const target = 's3://bucket/';
const keys = { AWS_ACCESS_KEY_ID: 'static', AWS_SECRET_ACCESS_KEY: 'secret' };
const writeProfile = (id: string): void =>
  writeFileSync(
    join(folder, 'credentials'),
    `[file]\naws_access_key_id=${id}\naws_secret_access_key=secret\n`,
  );

/** Starts a store that gives these responses, and then the listing. */
async function serve(t: ExecutionContext, responses: (readonly [number, string])[] = []) {
  const requests: IncomingHttpHeaders[] = [];
  const server = createServer(({ headers }, response) => {
    const [status, body] = responses[requests.push(headers) - 1] ?? [200, listing];
    response.writeHead(status, { connection: 'close' }).end(body);
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const env = { AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  const listKeyIds = () =>
    requests.map(({ authorization = '' }) => /Credential=(\w+)/.exec(authorization)?.[1]);
  return { env, requests, listKeyIds };
}

test.serial('a listing whose connection is silent is repeated on a new one', async t => {
  let requestCount = 0;
  const server = createServer((_, response) => {
    requestCount += 1;
    if (requestCount > 1) response.end(listing);
  }).listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const env = { AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  let isListed = false;
  const listed = new S3Store(target, { ...env, ...keys }).list('').then(() => {
    isListed = true;
  });
  await Promise.all([listed, until('the listing', () => isListed, 60_000)]);
  t.is(requestCount, 2);
});

test.serial('a profile supplies the keys, and is read again after a refusal', async t => {
  const { env, listKeyIds } = await serve(t, [
    [200, ''],
    [400, toErrorXml('ExpiredToken')],
  ]);
  process.env['AWS_PROFILE'] = 'file';
  const store = new S3Store(target, env);
  for (const id of ['old', 'new']) {
    writeProfile(id);
    await store.get('a');
  }
  await new S3Store(target, { ...env, ...keys }).get('a');
  t.deepEqual(listKeyIds(), ['old', 'old', 'new', 'static']);
});

test.serial('a credential_process supplies the keys, and runs again when they expire', async t => {
  const { env, requests, listKeyIds } = await serve(t);
  const path = join(folder, 'output.json');
  const issue = (AccessKeyId: string, lifeMs: number): void => {
    const secrets = { SecretAccessKey: 'secret', SessionToken: 'token' };
    writeFileSync(
      path,
      JSON.stringify({
        Version: 1,
        AccessKeyId,
        ...secrets,
        Expiration: new Date(Date.now() + lifeMs),
      }),
    );
  };
  const command = `${process.platform === 'win32' ? 'type' : 'cat'} "${path}"`;
  writeFileSync(join(folder, 'config'), `[profile process]\ncredential_process = ${command}\n`);
  process.env['AWS_PROFILE'] = 'process';
  const store = new S3Store(target, env);
  issue('first', 3_600_000);
  await store.get('a');
  issue('second', 3 * 3_600_000);
  await store.get('a');
  const { now } = Date;
  Date.now = () => now() + 3_600_001;
  await store.get('a').finally(() => Object.assign(Date, { now }));
  t.regex(
    (await runCli(['restore', target, '--dry-run'], { env: { ...process.env, ...env } })).stderr,
    /holds no backup/,
  );
  t.deepEqual(listKeyIds(), ['first', 'first', 'second', 'second']);
  t.like(requests[0], { 'x-amz-security-token': 'token' });
});

test.serial('without credentials, the store names their sources and sends nothing', async t => {
  const { env, requests } = await serve(t);
  process.env['AWS_PROFILE'] = 'absent';
  await t.throwsAsync(new S3Store(target, env).list(''), {
    message: /needs credentials.*AWS_PROFILE/,
  });
  t.deepEqual(requests, []);
});

test('a restore outlasts more failures than a backup, and says so', async t => {
  const { env } = await serve(t, [
    [200, listing.slice(0, -19)],
    [408, ''],
    [200, toErrorXml('InternalError')],
    [503, toErrorXml('SlowDown')],
  ]);
  const notices: string[] = [];
  const store = new S3Store(target, { ...env, ...keys }, notice => notices.push(notice));
  t.is((await store.list('')).length, 2);
  t.regex(notices.join(), /SlowDown.*retrying for up to 5 minutes/);
});

test('an error names its object', async t => {
  const { env } = await serve(t, [[403, toErrorXml('InvalidObjectState')]]);
  await t.throwsAsync(new S3Store(target, { ...env, ...keys }).get('a/b'), {
    message: /GET of s3:\/\/bucket\/a\/b with InvalidObjectState/,
  });
});

test('a listing that repeats a page fails', async t => {
  const page = listing.replace('<Contents>', '<NextContinuationToken>t</NextContinuationToken>$&');
  const { env } = await serve(t, [
    [200, page],
    [200, page],
  ]);
  await t.throwsAsync(new S3Store(target, { ...env, ...keys }).list(''), {
    message: /repeats a page/,
  });
});

test.serial('an upload is repeated after a temporary redirect and after a conflict', async t => {
  const { env, requests } = await serve(t, [
    [307, toErrorXml('TemporaryRedirect')],
    [409, toErrorXml('ConditionalRequestConflict')],
  ]);
  await new S3Store(target, { ...env, ...keys }).put('a', Buffer.from('b'));
  t.is(requests.length, 3);
});
