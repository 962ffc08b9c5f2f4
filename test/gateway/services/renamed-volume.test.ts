import test from 'ava';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { ServicesState } from '../../../src/machines/services/state.ts';
import { nodeStatus } from '../../fixtures/services-harness.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

const createFile = (...names: readonly string[]) => ({
  name: 'shop',
  services: { db: { image: 'postgres', volumes: names.map(name => `${name}:/${name}`) } },
  volumes: Object.fromEntries(names.map(name => [name, {}])),
});

test('a deploy warns of the volumes that it leaves behind, and of those that start empty', async t => {
  const app = new InMemoryGateway();
  app.log.run({ type: 'raiseLevel', level: featureLevels.keptVolumes });
  const standing = { ...nodeStatus, drivers: ['docker'] };
  const nodes = [{ name: 'n0', incarnation: 1, sequence: 1, standing }];
  app.log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
  const warn = async (path: string, ...names: readonly string[]) =>
    String((await app.post(path, createFile(...names))).body['warnings']);
  t.is(await warn('/v1/deployments', 'data'), '');
  const { instances } = app.log.state.states['services'] as ServicesState;
  const [{ id: instance = '', epoch = 0 } = {}] = instances.values();
  app.log.do({ op: 'services.claimVolumes', instance, epoch, imageVolumes: [] });

  const renamed = /whose data is kept: data; these start empty: pgdata$/;
  t.is(await warn('/v1/deployments?plan=true', 'data', 'logs'), '');
  t.regex(await warn('/v1/deployments?plan=true'), /whose data is kept: data$/);
  t.regex(await warn('/v1/deployments?plan=true', 'pgdata'), renamed);
  app.log.do({ op: 'services.remove', name: 'shop', by: 'me' });
  t.is(await warn('/v1/deployments?plan=true'), '');
  t.regex(await warn('/v1/deployments', 'pgdata'), renamed);
});
