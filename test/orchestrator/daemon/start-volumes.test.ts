import test from 'ava';
import { startVolumes } from '../../../src/orchestrator/daemon/start-volumes.ts';
import { until } from '../../fixtures/until.ts';

test('the Docker volumes are inventoried once an edit of the allow list enables the driver', async t => {
  const allow = { commands: ['sh'], images: [] as string[] };
  const calls: string[] = [];
  const backend = {
    listVolumes: async () => ({ volumes: [], moves: [] }),
    async listStoredCopies() {
      calls.push('listStoredCopies');
      return [];
    },
  };
  const options = { owner: { node: 'n0' }, workloads: { allow }, backend };
  const volumes = startVolumes(new Map(), options as unknown as Parameters<typeof startVolumes>[1]);
  t.teardown(() => volumes.close());
  volumes.wake();
  t.deepEqual(calls, []);
  allow.images.push('redis');
  await until('the inventory', () => calls.length > 0);
});
