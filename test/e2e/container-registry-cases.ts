import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { until } from '../fixtures/until.ts';
import { type ContainerCase, createDriver } from './container-cases.ts';
import { buildImage } from './container-image-cases.ts';

/* Tests pulls from a real registry. The ports are fixed, because the network is isolated. */

const registryPort = 5000;
const proxyPort = 5001;
const registry = `127.0.0.1:${proxyPort}`;
const login = 'ann:pass:wörd';
const htpasswd = 'ann:$2b$04$abcdefghijklmnopqrstuuWXKr2BvN6MFBGmbO8G1GNLW0JIJkxnC\n';

/** Starts a registry behind a proxy, which forbids one repository and can delay downloads. */
async function startRegistry(t: ExecutionContext) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-registry-'));
  const configuration = {
    ...{ version: '0.1', storage: { filesystem: { rootdirectory: folder } } },
    http: { addr: `127.0.0.1:${registryPort}` },
    auth: { htpasswd: { realm: 'test', path: join(folder, 'htpasswd') } },
  };
  writeFileSync(join(folder, 'htpasswd'), htpasswd);
  writeFileSync(join(folder, 'registry.yml'), JSON.stringify(configuration));
  const child = spawn('docker-registry', ['serve', 'registry.yml'], {
    cwd: folder,
    stdio: 'ignore',
  });
  const state = {
    folder,
    paths: [] as string[],
    downloadGate: Promise.resolve() as Promise<unknown>,
  };
  const proxy = createServer(async (incoming, outgoing) => {
    const { url: path = '', method, headers } = incoming;
    state.paths.push(path);
    if (path.includes('/forbidden/')) {
      const errors = [{ code: 'DENIED', message: 'the plan has expired' }];
      outgoing
        .writeHead(403, { 'content-type': 'application/json' })
        .end(JSON.stringify({ errors }));
      return;
    }
    if (path.includes('/blobs/')) await state.downloadGate;
    const target = { host: '127.0.0.1', port: registryPort, path, method, headers };
    const forwarded = request(target, response =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  }).listen(proxyPort, '127.0.0.1');
  const variables = {
    DOCKER_CONFIG: folder,
    XDG_CONFIG_HOME: folder,
    REGISTRY_AUTH_FILE: join(folder, 'none'),
  };
  t.teardown(() => {
    proxy.close().closeAllConnections();
    child.kill('SIGKILL');
    for (const name of Object.keys(variables)) delete process.env[name];
    rmSync(folder, { recursive: true });
  });
  await until('the registry', () => fetch(`http://${registry}/v2/`).catch(() => false));
  // Podman's service does not see these variables, so it only has the credentials that are sent.
  Object.assign(process.env, variables);
  return state;
}

export const containerRegistryCases: readonly ContainerCase[] = [
  {
    title: "pulls use the saved credentials and the pull policy, and report the registry's error",
    run: async (t, podman) => {
      const state = await startRegistry(t);
      const publish = async (version: string): Promise<void> => {
        const image = await buildImage(podman, version, `CMD ["echo", "${version}"]`);
        await podman.run('push', '--quiet', `--creds=${login}`, image, `${registry}/app`);
        await podman.run('rmi', image);
      };
      const logIn = (credentials: string): void => {
        const auths = { [registry]: { auth: Buffer.from(credentials).toString('base64') } };
        writeFileSync(join(state.folder, 'config.json'), JSON.stringify({ auths }));
      };
      const images = ['app', 'missing', 'forbidden'].map(name => `${registry}/${name}`);
      const { start } = createDriver(t, podman, { images, pull: true });
      let count = 0;
      const run = async (name: string, pullPolicy?: string, signal?: AbortSignal) => {
        const services = [{ name: 'web', image: `${registry}/${name}`, pullPolicy }];
        count += 1;
        return (await (await start(`pull-${count}`, { services }, signal)).ended).message;
      };
      await publish('v1');

      await t.throwsAsync(run('app'), { message: /authentication required.*"docker login"/ });
      logIn('ann:wrong-secret');
      const error = await t.throwsAsync(run('app'), { message: /authentication required/ });
      t.false(error?.message.includes('wrong-secret'));
      logIn(login);
      await t.throwsAsync(run('missing'), { message: /^cannot pull .*manifest unknown/ });
      await t.throwsAsync(run('forbidden'), { message: /^cannot pull .*the plan has expired/ });
      await t.throwsAsync(run('app', 'never'), { message: /pull_policy is "never"$/ });

      // A start that times out during the download leaves the pull to the next start.
      const gate = new EventTarget();
      state.downloadGate = once(gate, 'open');
      state.paths.length = 0;
      const controller = new AbortController();
      const abortedStart = run('app', undefined, controller.signal);
      await until('the download', () => state.paths.some(path => path.includes('/blobs/')));
      controller.abort();
      await t.throwsAsync(abortedStart, { message: /^stopped while pulling/ });
      const nextStart = run('app');
      gate.dispatchEvent(new Event('open'));
      t.is(await nextStart, 'exit code 0\nv1');
      t.deepEqual(
        state.paths.filter(path => path.includes('/manifests/')),
        ['/v2/app/manifests/latest'],
      );

      await publish('v2');
      t.is(await run('app'), 'exit code 0\nv1');
      t.is(await run('app', 'always'), 'exit code 0\nv2');
    },
  },
];
