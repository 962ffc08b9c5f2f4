import test from 'ava';
import { UnitRoom } from '../../../../src/orchestrator/drivers/container/unit-resources.ts';
import { unitWorkShape } from '../../../../src/orchestrator/spec/unit-spec.ts';

test('each replica has its own volumes, which persist across restarts', t => {
  const home = { cluster: 'test', node: 'n0', folder: '/data' };
  const unit = unitWorkShape.parse({ services: [{ name: 'db' }], volumes: ['data'] });
  const volumesOf = (replica: number, epoch: number): readonly string[] => {
    const start = { instance: `calm-otter-${epoch}`, epoch };
    const work = { ...start, deployment: 'shop', unit: 'db', replica, content: '' };
    return new UnitRoom(home, work, unit).volumes;
  };
  t.notDeepEqual(volumesOf(0, 1), volumesOf(1, 2));
  t.deepEqual(volumesOf(0, 1), volumesOf(0, 3));
  t.deepEqual(volumesOf(1, 2), volumesOf(1, 4));
});
