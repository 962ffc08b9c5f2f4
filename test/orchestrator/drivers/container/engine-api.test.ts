import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { negotiateApiVersion } from '../../../../src/orchestrator/drivers/container/container-engine.ts';
import { DockerDriver } from '../../../../src/orchestrator/drivers/container/docker-driver.ts';
import { LogFrameDecoder } from '../../../../src/orchestrator/drivers/container/log-frames.ts';
import { findRegistryAuth } from '../../../../src/orchestrator/drivers/container/registry-auth.ts';
import { testOnPosix } from '../../../fixtures/prerequisites.ts';

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-engine-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("the API version is the preferred one, or the closest in the engine's range", t => {
  t.is(negotiateApiVersion({ ApiVersion: '1.41', MinAPIVersion: '1.24' }), '1.41');
  t.is(negotiateApiVersion({ ApiVersion: '1.52', MinAPIVersion: '1.9' }), '1.44');
  t.is(negotiateApiVersion({ ApiVersion: '1.101', MinAPIVersion: '1.100' }), '1.100');
});

testOnPosix('Unix sockets')(
  'concurrent callers share one version request, and later requests name the version',
  async t => {
    const folder = createFolder(t);
    const paths: string[] = [];
    const engine = createServer(({ url = '' }, response) => {
      paths.push(url);
      if (url === '/version') response.end('{"ApiVersion":"1.52","MinAPIVersion":"1.44"}');
      else response.writeHead(404).end('{}');
    }).listen(join(folder, 'socket'));
    t.teardown(() => engine.close().closeAllConnections());
    await once(engine, 'listening');
    process.env['DOCKER_HOST'] = `unix://${folder}/socket`;
    const driver = new DockerDriver({
      owner: { cluster: 'test', node: 'n0', folder },
      allow: { images: ['app'], mounts: [] },
    });
    await Promise.all([driver.checkAvailability(), driver.checkAvailability(), driver.version()]);
    const content = JSON.stringify({ services: [{ name: 'web', image: 'app' }] });
    const spec = {
      instance: 'one',
      epoch: 1,
      deployment: 'shop',
      unit: 'web',
      replica: 0,
      content,
    };
    await t.throwsAsync(driver.start(spec, new AbortController().signal), {
      message: /set workloads\.allow\.pull to true$/,
    });
    t.deepEqual(paths, ['/version', '/v1.44/images/app/json']);
  },
);

test('log frames become the same lines wherever the stream is split', t => {
  const toFrame = (stream: number, latin1: string): Buffer =>
    Buffer.from([stream, 0, 0, 0, 0, 0, 0, latin1.length, ...Buffer.from(latin1, 'latin1')]);
  const frames = [toFrame(1, 'a\ncaf\xc3'), toFrame(2, 'error\n'), toFrame(1, '\xa9\n\nlast')];
  const bytes = Buffer.concat(frames);
  for (let split = 0; split <= bytes.length; split += 1) {
    const decoder = new LogFrameDecoder({});
    const lines = [bytes.subarray(0, split), bytes.subarray(split)].flatMap(part =>
      decoder.push(part),
    );
    t.deepEqual([...lines, ...decoder.flush()], ['a', 'error', 'café', '', 'last']);
  }
});

testOnPosix('shell scripts')(
  'credentials go only to their own registry, from files or credential helpers',
  async t => {
    const folder = createFolder(t);
    const environment = { HOME: folder, XDG_RUNTIME_DIR: folder, DOCKER_CONFIG: folder };
    const login = (name: string) => ({ auth: Buffer.from(`${name}:a:b`).toString('base64') });
    const auths = {
      'https://index.docker.io/v1/': login('hub'),
      'registry.test': login('host'),
      'registry.test/team': login('team'),
      'token.test:5000': { identitytoken: 'refresh' },
    };
    const file = { auths, credHelpers: { 'helped.test': 'test', 'unknown.test': 'test' } };
    const helper = `[ "$(cat)" = helped.test ] && exec echo '{"Username":"helped","Secret":"s"}'
    echo 'credentials not found in native keychain'; exit 1`;
    writeFileSync(join(folder, 'config.json'), `\uFEFF${JSON.stringify(file, undefined, '\r\n')}`);
    writeFileSync(join(folder, 'docker-credential-test'), `#!/bin/sh\n${helper}`, { mode: 0o700 });
    process.env['PATH'] = `${folder}${delimiter}${process.env['PATH']}`;
    const userByImage = {
      ...{ 'nginx:1': 'hub', 'team/app': 'hub', 'docker.io/library/nginx@sha256:00': 'hub' },
      ...{ 'registry.test/teams/app': 'host', 'registry.test/team/app:2': 'team' },
      ...{ 'registry.test.example/app': undefined, 'registry.test:444/app': undefined },
      ...{ 'localhost/app': undefined, 'helped.test/app': 'helped', 'unknown.test/app': undefined },
    };
    for (const [image, user] of Object.entries(userByImage))
      t.is((await findRegistryAuth(image, environment))?.username, user, image);
    t.like(await findRegistryAuth('nginx', environment), { password: 'a:b' });
    t.like(await findRegistryAuth('token.test:5000/app', environment), {
      identitytoken: 'refresh',
    });

    writeFileSync(join(folder, 'config.json'), '{"auths": hunter2');
    const error = await t.throwsAsync(findRegistryAuth('nginx', environment), {
      message: /config\.json/,
    });
    t.false(error?.message.includes('hunter2'));
  },
);
