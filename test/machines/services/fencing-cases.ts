import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { listFencedUnits } from '../../../src/machines/services/fencing.ts';
import { routesQuery } from '../../../src/machines/services/published-ports.ts';
import { listAssignments } from '../../../src/machines/services/queries.ts';
import { readDeployment } from '../../../src/orchestrator/compose/read-deployment.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createUnit, db, servers, start, startMove, VolumeHarness } from './volume-harness.ts';

/** Lists the units of which the agents would keep an instance running without a lease. */
function listUnfenced({ services, state }: VolumeHarness): readonly string[] {
  const assignments = servers.flatMap(node => listAssignments(services, node, state.level));
  const unfenced = assignments.filter(({ run }) => run?.mayOverlap);
  return [...new Set(unfenced.map(({ instance }) => instance.unit))];
}

const web = createUnit('web', [], { sharesNetworks: true }, { replicas: 3, order: 'startFirst' });
const replicas = 'deploy: {replicas: 2}';
const process = 'command: [node]';

/** Each row has the top-level keys, the keys of the only service, and whether it keeps running. */
const files = [
  ['', 'image: a', false],
  ['', `image: a, ${replicas}`, true],
  ['', 'image: a, x-fence: keep', true],
  ['x-fence: keep', 'image: a', true],
  ['volumes: {data: {}}', 'image: a, volumes: ["data:/data"]', true],
  ['', 'image: a, volumes: ["/srv:/data"]', true],
  ['', 'image: a, volumes: ["/srv:/data:ro"]', false],
  ['x-service-type: Process', process, false],
  ['x-service-type: Process', `${process}, ${replicas}`, true],
  ['ServiceType: Process # not x-service-type', `${process}, ${replicas}`, false],
  ['ServiceType: Docker', `image: a, ${replicas}`, false],
  ['ServiceType: Docker\nx-fence: keep', 'image: a', true],
  ['ServiceType: Docker\nvolumes: {data: {}}', 'image: a, volumes: ["data:/data"]', true],
] as const;

const fileCases = files.map(([top, service, keepsRunning]) => ({
  title: `{${service}} with ${JSON.stringify(top)} ${keepsRunning ? 'keeps running' : 'stops'} without a majority, as the check of the file says`,
  run: () => {
    const from = Buffer.from(`${top}\nservices:\n  app: {${service}}\n`);
    const rules = { takenPorts: new Set<number>(), allow: undefined };
    const { units, source } = readDeployment({ from, name: 'shop' }, rules);
    assert.equal(listFencedUnits(units, source).length, keepsRunning ? 0 : 1);
    const log = new VolumeHarness();
    const runnable = units.map(unit => ({ ...unit, driver: 'process' }));
    log.do({ op: 'services.deploy', name: 'shop', units: runnable, source, by: 'me' });
    log.runAgents();
    assert.deepEqual(listUnfenced(log), keepsRunning ? ['app'] : []);
  },
}));

export const fencingCases: readonly Case[] = [
  ...fileCases,
  {
    title: 'the exemption from fencing follows scaling, and volumes that the image declares',
    run: () => {
      const { log } = start(web);
      log.scale('web', 1);
      log.runAgents();
      assert.deepEqual(listUnfenced(log), []);
      log.restartDeployment();
      log.runAgents(['/data']);
      assert.deepEqual(listUnfenced(log), ['web']);
    },
  },
  {
    title:
      'below feature level 11, a database and replicas are fenced and given up with their node',
    run: () => {
      const log = new VolumeHarness(featureLevels.unfencedServices - 1);
      log.deployUnits(db, web);
      log.runAgents();
      assert.deepEqual(listUnfenced(log), []);
      log.lose(log.get('db').node);
      assert.equal(log.get('db').state, 'pending');
    },
  },
  {
    title: 'a database keeps its run while its node is lost, and has a deadline once it is back',
    run: () => {
      const { log, home } = start(db);
      const { id, epoch } = log.get('db');
      log.lose(home);
      log.restart();
      assert.deepEqual([log.describe('db'), log.get('db').dueAtMs], [`unhealthy on ${home}`, 0]);
      assert.deepEqual(listUnfenced(log), ['db']);
      log.renewNodes(servers);
      assert.ok(log.get('db').dueAtMs > 0);
      log.report('healthy');
      assert.deepEqual(
        log.instances.map(instance => [instance.id, instance.epoch, instance.state]),
        [[id, epoch, 'healthy']],
      );
    },
  },
  {
    title: 'a published port still leads to a database whose node is lost',
    run: () => {
      const publishes = [{ host: '127.0.0.1', port: 5432, service: 'db', target: 5432 }];
      const { log, home } = start({ ...db, publishes });
      const { id: instance, epoch } = log.get('db');
      const addresses = [{ service: 'db', port: 5432, address: '127.0.0.1:1' }];
      const report = { is: 'healthy', isSuccess: false, message: encodeUtf8('') } as const;
      log.do({ op: 'services.report', instance, epoch, addresses, ...report });
      log.lose(home);
      const { routes = [] } = routesQuery.execute?.(log.services, {}, undefined as never) ?? {};
      assert.deepEqual(routes[0]?.targets, [{ instance, node: home, address: '127.0.0.1:1' }]);
    },
  },
  {
    title: 'the successor of a database on a lost node waits until the old one has stopped',
    run: () => {
      const { log, home } = start(db);
      log.restartDeployment();
      log.lose(home);
      log.renewNodes(servers);
      assert.deepEqual(log.instances.map(({ state }) => state).sort(), ['pending', 'stopping']);
      log.runAgents();
      assert.equal(log.describe('db'), `healthy on ${home}`);
    },
  },
  {
    title: 'removing a deployment gives up its database on a lost node',
    run: () => {
      const { log, home } = start(db);
      log.lose(home);
      log.remove();
      assert.deepEqual(log.instances, []);
    },
  },
  {
    title: 'a database is fenced on the target of a move that can still be rolled back',
    run: () => {
      const { log, away } = startMove();
      log.finishCopy();
      assert.equal(log.describe('db'), `starting on ${away}`);
      assert.deepEqual(listUnfenced(log), []);
      log.runAgents();
      assert.deepEqual(listUnfenced(log), ['db']);
    },
  },
  {
    title: 'a replica on a lost node is replaced as soon as another node can run it',
    run: () => {
      const { log, home } = start(web);
      const { epoch } = log.get('web');
      const others = servers.filter(node => node !== home);
      for (const node of others) log.do({ op: 'services.mark', node, as: 'cordoned', by: 'me' });
      log.lose(home);
      assert.deepEqual(
        [log.describe('web'), log.get('web').epoch],
        [`unhealthy on ${home}`, epoch],
      );
      log.reopen(others[0] ?? '');
      assert.equal(log.describe('web'), `starting on ${others[0]}`);
    },
  },
  {
    title: 'a service that no longer mounts its volume leaves a lost node',
    run: () => {
      const { log, home } = start(db);
      log.deployUnits(createUnit('db', []));
      log.runAgents();
      assert.equal(log.describe('db'), `healthy on ${home}`);
      assert.deepEqual(listUnfenced(log), []);
      log.lose(home);
      assert.equal(log.get('db').state, 'starting');
    },
  },
];
