import test from 'ava';
import { UnitResources } from '../../../../src/orchestrator/drivers/container/unit-resources.ts';
import { unitSpecSchema } from '../../../../src/orchestrator/spec/unit-spec.ts';

test('each replica of a service gets different volume names, and keeps the same names when it restarts', t => {
  const owner = { cluster: 'test', node: 'n0', folder: '/data' };
  const unit = unitSpecSchema.parse({ services: [{ name: 'db' }], volumes: ['data'] });
  const getVolumes = (replica: number, epoch: number): readonly string[] => {
    const start = { instance: `calm-otter-${epoch}`, epoch };
    const spec = { ...start, deployment: 'shop', unit: 'db', replica, content: '' };
    return new UnitResources(owner, spec, unit).volumes;
  };
  t.notDeepEqual(getVolumes(0, 1), getVolumes(1, 2));
  t.deepEqual(getVolumes(0, 1), getVolumes(0, 3));
  t.deepEqual(getVolumes(1, 2), getVolumes(1, 4));
});
