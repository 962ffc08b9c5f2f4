import { Readable } from 'node:stream';
import test from 'ava';
import type { ImagePin } from '../../../../src/machines/services/images/pin.ts';
import type { ContainerEngine } from '../../../../src/orchestrator/drivers/container/container-engine.ts';
import { findDigest } from '../../../../src/orchestrator/drivers/container/image-identity.ts';
import type { Image } from '../../../../src/orchestrator/drivers/container/images.ts';
import { withPinnedImages } from '../../../../src/orchestrator/drivers/container/pinned-images.ts';
import { isImageAllowed } from '../../../../src/orchestrator/spec/allow-list.ts';
import type { Driver, InstanceSpec } from '../../../../src/orchestrator/spec/driver.ts';

const pinnedAtMs = Date.parse('2027-01-10');
const digest = 'app@sha256:d1';
const pin: ImagePin = { version: 1, service: 'web', pinnedAtMs, digest, ids: ['good'] };
const image = (Id: string, Created = '2027-01-01') => ({
  Id,
  Created,
  RepoDigests: [`docker.io/library/${digest}`],
});

type Scene = {
  /** The engine's images by name or ID. */
  readonly local: Record<string, object>;
  readonly registry?: Record<string, object>;
  /** The cluster's pins before and after the first write. */
  readonly pins: readonly (readonly ImagePin[])[];
};

/** Returns the ID of the image that starts, and the images that the agent has reported. */
async function start({ local, registry, pins }: Scene) {
  const reported: object[] = [];
  const inspect = async (name: string) => local[name] ?? Promise.reject({ statusCode: 404 });
  const createImage = async ({ fromImage }: { fromImage: string }) => {
    local[fromImage] = registry?.[fromImage] ?? {};
    return Readable.from([]);
  };
  const engine = {
    api: { getImage: (name: string) => ({ inspect: () => inspect(name) }) },
    slowApi: { createImage },
  };
  const echo = { start: async (spec: InstanceSpec) => spec } as unknown as Driver;
  const driver = withPinnedImages(echo, {
    owner: { cluster: 'test', node: 'n0', folder: '' },
    allow: { images: ['app'], pull: registry !== undefined },
    getEngine: async () => engine as unknown as ContainerEngine,
    backend: {
      listImages: async () => (reported.length === 0 ? pins[0] : pins.at(-1)) ?? [],
      submit: async operation =>
        operation.op === 'services.pinImages' && reported.push(...operation.images),
    },
  });
  const content = JSON.stringify({ services: [{ name: 'web', image: 'app:live' }] });
  const spec = {
    instance: 'a',
    epoch: 1,
    deployment: 'shop',
    unit: 'web',
    replica: 0,
    version: 1,
    content,
  };
  const started = (await driver.start(
    spec,
    new AbortController().signal,
  )) as unknown as InstanceSpec;
  return { id: started.imageIds?.get('web'), reported };
}

const moved = { 'app:live': image('moved', '2027-01-20') };

test('the first start reports the ID and digest, and yields to an agent that was faster', async t => {
  const { id, reported } = await start({
    local: { ...moved, good: image('good') },
    pins: [[], [pin]],
  });
  t.like(reported, [{ id: 'moved', digest, isAlternative: false }]);
  t.is(id, 'good');
});

test('a server without the pinned image pulls it by digest', async t => {
  t.like(
    await start({ local: { ...moved }, registry: { [digest]: image('good') }, pins: [[pin]] }),
    { id: 'good' },
  );
});

test('a server that cannot pull uses its own build only if the tag is older than the release', async t => {
  const { id, reported } = await start({ local: { 'app:live': image('own') }, pins: [[pin]] });
  t.like([id, reported[0]], ['own', { id: 'own', isAlternative: true }]);
  await t.throwsAsync(start({ local: moved, pins: [[pin]] }), {
    message: /\(good\) has since changed.*--update-images/,
  });
});

test('all spellings of an image have its digest, and match each other in the allow list', t => {
  const names = [
    'app',
    'library/app',
    'docker.io/app',
    'docker.io/library/app',
    'index.docker.io/library/app',
  ];
  for (const name of names) {
    for (const other of names) {
      const RepoDigests = ['fork/app@sha256:f1', `${other}@sha256:d1`];
      t.is(findDigest({ RepoDigests } as Image, `${name}:1`), `${name}@sha256:d1`);
      t.true(isImageAllowed(name, [`${other}:latest`]));
      t.false(isImageAllowed(`${name}:1`, [`${other}:latest`]));
    }
    for (const other of ['fork/app', 'localhost/app', 'example.com:5000/library/app'])
      t.false(isImageAllowed(other, [name]));
  }
});
