import test from 'ava';
import type { Volume } from '../../../src/machines/services/volumes/volume.ts';
import type { InstanceSpec } from '../../../src/orchestrator/spec/driver.ts';
import { VolumeManager } from '../../../src/orchestrator/volumes/volume-manager.ts';

const unexpected = (): never => {
  throw new Error('unexpected call');
};

test('an agent creates the volume of an earlier image, although the instance mounts none', async t => {
  const volume = {
    deployment: 'shop',
    replica: 1,
    kind: 'image',
    name: '/data',
    owner: 'db',
    isMovable: true,
  } as Volume;
  const prepared: Volume[] = [];
  const manager = new VolumeManager({
    node: 'n0',
    backend: {
      listVolumes: async () => ({ isTracked: true, volumes: [volume], moves: [] }),
      submit: async () => ({ op: 'services.claimVolumes', refusal: undefined, volumes: [volume] }),
    },
    store: {
      listImageVolumes: async () => [],
      prepare: async claimed => void prepared.push(claimed),
      ...{ receive: unexpected, remove: unexpected },
    },
    wait: unexpected,
  });
  const start = () => Promise.reject(new Error('started'));
  const driver = manager.wrapDriver(
    { checkAvailability: unexpected, version: unexpected, listRunning: unexpected, start },
    true,
  );
  for (const replica of [0, 1]) {
    const spec = { deployment: 'shop', replica, content: 'for another driver' } as InstanceSpec;
    await t.throwsAsync(driver.start(spec, new AbortController().signal), { message: 'started' });
    t.is(prepared.length, replica);
  }
});
