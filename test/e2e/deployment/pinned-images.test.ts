import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Docker, imageStores, missingDocker } from '../../fixtures/docker.ts';
import type { TestEngine } from '../../fixtures/engines.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { PinnedRelease } from '../../fixtures/pinned-release.ts';
import { Podman } from '../../fixtures/podman.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory, rerunIsolated } from './support.ts';

/* Pins images on both image stores of Docker and on Podman. A local registry mirrors Docker Hub. */

const registry = '127.0.0.1:5001';

/** Builds an image that prints a unique text, and returns that text. */
async function build(engine: TestEngine, tag: string): Promise<string> {
  const [context, text] = [createDirectory(), randomUUID()];
  copyFileSync('/bin/busybox', join(context, 'echo'));
  const instructions = `FROM scratch\nCOPY echo /\nEXPOSE 80\nLABEL b=1 a=2\nCMD ["/echo", "${text}"]`;
  writeFileSync(join(context, 'Dockerfile'), instructions);
  if (engine instanceof Docker) await engine.buildWithBuildKit(tag, context);
  else await engine.run('build', '--quiet', '--network=none', `--tag=${tag}`, context);
  return text;
}

const start = async (release: PinnedRelease, engine: TestEngine): Promise<string> =>
  engine.run('run', '--rm', '--network=none', await release.resolve(engine));

async function copyImage(name: string, from: TestEngine, to: TestEngine): Promise<void> {
  const file = join(createDirectory(), 'image.tar');
  await from.run('save', '--output', file, name);
  await to.run('load', '--input', file);
}

async function startRegistry(): Promise<void> {
  const cwd = createDirectory();
  const storage = { filesystem: { rootdirectory: cwd } };
  writeFileSync(
    join(cwd, 'registry.yml'),
    JSON.stringify({ version: '0.1', storage, http: { addr: registry } }),
  );
  // It ends with the namespace.
  spawn('docker-registry', ['serve', 'registry.yml'], { cwd, stdio: 'ignore' }).unref();
  await until('the registry', () => fetch(`http://${registry}/v2/`).catch(() => false));
}

if (isIsolated) {
  // Without a bridge, the engines can share a network namespace.
  const settings = {
    bridge: 'none',
    iptables: false,
    ip6tables: false,
    'registry-mirrors': [`http://${registry}`],
  };
  const overlay2 = new Docker({ ...settings, ...imageStores.overlay2 });
  const containerd = new Docker({ ...settings, ...imageStores.containerd });
  const podman = new Podman();
  const engines = [overlay2, containerd, podman];
  test.before(async () => {
    await Promise.all([startRegistry(), ...engines.map(engine => engine.start())]);
  });
  test.after.always(async () => {
    for (const engine of engines) await engine.stop();
  });

  for (const [store, engine] of Object.entries({ overlay2, containerd, podman })) {
    const others = engines.filter(other => other !== engine);

    test.serial(
      `${store}: every spelling of a Docker Hub image pins a digest that others pull`,
      async t => {
        for (const [index, prefix] of [
          'docker.io/library/',
          'docker.io/',
          'index.docker.io/library/',
          'library/',
          '',
        ].entries()) {
          const name = `${store}${index}:1`;
          const publish = async (): Promise<string> => {
            const tag = `${registry}/library/${name}`;
            const text = await build(overlay2, tag);
            for (const command of ['push', 'rmi']) await overlay2.run(command, tag);
            return text;
          };
          const text = await publish();
          const release = new PinnedRelease(prefix + name, { pulls: true });
          await release.resolve(engine);
          await publish();
          for (const other of others) t.is(await start(release, other), text, prefix);
        }
      },
    );

    test.serial(
      `${store}: a release and its rollback target outlive a build and a prune, until they are removed`,
      async t => {
        const name = `localhost/rebuilt-${store}`;
        const release = new PinnedRelease(name);
        const first = await build(engine, name);
        const id = await release.resolve(engine);
        const second = await build(engine, name);
        release.log.do({ op: 'services.updateImages', name: 'shop', service: undefined, by: 'me' });
        await release.resolve(engine);
        const third = await build(engine, name);
        await release.reconcileHolds(engine);
        await engine.run('image', 'prune', '--force');
        t.is(await start(release, engine), second);
        release.log.rollBack();
        t.is(await start(release, engine), first);
        release.log.remove();
        await release.reconcileHolds(engine);
        await t.throwsAsync(engine.run('image', 'inspect', id));
        t.is(await engine.run('run', '--rm', '--network=none', name), third);
      },
    );

    test.serial(
      `${store}: other engines recognise and hold the image when it is loaded later`,
      async t => {
        const name = `localhost/loaded-${store}`;
        const release = new PinnedRelease(name);
        const text = await build(engine, name);
        await release.resolve(engine);
        for (const other of others) {
          await build(other, name);
          await t.throwsAsync(release.resolve(other), { message: /has since changed/ });
          await copyImage(name, engine, other);
          await release.reconcileHolds(other);
          await build(other, name);
          t.is(await start(release, other), text);
        }
      },
    );

    test.serial(
      `${store}: a hold does not make a server's own build newer than a release`,
      async t => {
        const [name, other = engine] = [`localhost/own-${store}`, others[0]];
        const text = await build(engine, name);
        await build(other, name);
        const release = new PinnedRelease(name);
        await release.resolve(other);
        await release.reconcileHolds(engine);
        t.is(await start(release, engine), text);
      },
    );
  }
} else {
  const programs = ['podman', 'runc', 'busybox', 'docker-registry'];
  await rerunIsolated(
    'pinned images work on every image store',
    'pinned-images.test.ts',
    programs,
    missingDocker(),
  );
}
