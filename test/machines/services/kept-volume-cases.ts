import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import { Fleet } from '../../../src/machines/services/fleet.ts';
import type { Unit } from '../../../src/machines/services/unit.ts';
import { listCopies } from '../../../src/machines/services/volumes/inventory.ts';
import type { Case } from '../../fixtures/cases.ts';
import { nodeStatus } from '../../fixtures/services-harness.ts';
import {
  createUnit,
  db,
  otherThan,
  servers,
  start,
  startMove,
  VolumeHarness,
  volumeMount,
} from './volume-harness.ts';

/** Formats each copy of `shop` as `STATE on NODE`. */
export const describeCopies = (log: VolumeHarness): readonly string[] =>
  listCopies(
    new Fleet(log.services, { nowMs: 0, wallMs: 0, term: 0 }, () => 0, featureLevels.keptVolumes),
    'shop',
  ).map(({ state, node }) => `${state} on ${node}`);

export const removeVolume = (log: VolumeHarness, volume: string | undefined) =>
  log.attempt({ op: 'services.removeVolumes', deployment: 'shop', volume, by: 'me' });

/** Returns a cluster whose nodes have this driver, and a database that uses it. */
export function createCluster(driver: string): { log: VolumeHarness; unit: Unit } {
  const log = new VolumeHarness();
  const standing = { ...nodeStatus, drivers: [driver] };
  const nodes = servers.map(name => ({ name, incarnation: 2, sequence: 1, standing }));
  log.tick([{ op: 'services.renew', nodes, leader: 'n0', isFirst: false }]);
  return { log, unit: { ...db, driver } };
}

function reportCopy(log: VolumeHarness, node: string, generation: number, driver = db.driver) {
  const id = { deployment: 'shop', driver, name: 'data', replica: 0, generation };
  const present = [{ ...id, engineName: 'shop.data', sizeBytes: 1, message: '' }];
  log.attempt({ op: 'services.reportVolumes', node, present, gone: [] });
}

function redeploy(log: VolumeHarness, unit = db): void {
  log.runAgents();
  assert.equal(log.deployUnits(unit), undefined);
  log.runAgents();
}

function startRemoved(driver: string) {
  const { log, unit } = createCluster(driver);
  redeploy(log, unit);
  const original = log.volume;
  log.remove();
  log.runAgents();
  return { log, unit, original, home: original.node };
}

export const keptVolumeCases: readonly Case[] = [
  {
    title: 'a removed deployment keeps its volume, and the next deployment starts on it',
    run: () => {
      const { log, home } = start(db);
      const original = log.volume;
      log.remove();
      log.restart();
      assert.deepEqual(describeCopies(log), [`kept on ${home}`]);
      // Another deployment makes the server the worst choice.
      log.deploy(1, 'other', { constraints: [{ label: 'node.id', value: home, isEqual: true }] });
      log.report('healthy', '', 'other');
      redeploy(log);
      assert.deepEqual([log.describe('db'), log.volume], [`healthy on ${home}`, original]);
    },
  },
  {
    title: 'a removed deployment stays tied to its bind mount until the user forgets it',
    run: () => {
      const { log, home } = start(createUnit('db', [{ kind: 'folder', source: '/srv' }]));
      log.remove();
      assert.deepEqual(describeCopies(log), [`kept on ${home}`]);
      assert.equal(removeVolume(log, '/srv'), undefined);
      assert.deepEqual(describeCopies(log), []);
    },
  },
  {
    title: 'below feature level 11, a removal drops the records as in 0.4.0',
    run: () => {
      const log = new VolumeHarness(featureLevels.keptVolumes - 1);
      redeploy(log);
      const { node, generation } = log.volume;
      log.remove();
      log.runAgents();
      assert.equal(log.services.volumes.size, 0);
      const removal = { op: 'services.removeWithVolumes', name: 'shop', by: 'me' } as const;
      assert.equal(requiredFeatureLevel(singleOperation(removal)), featureLevels.keptVolumes);
      log.run({ type: 'raiseLevel', level: featureLevels.keptVolumes });
      reportCopy(log, node, generation);
      redeploy(log);
      assert.deepEqual([log.volume.node, log.volume.generation], [node, generation]);
    },
  },
  {
    title: 'a removal during a move keeps the source until the target has served',
    run: () => {
      const { log, home, original } = startMove();
      log.finishCopy();
      log.remove();
      assert.equal(log.services.moves.size, 0);
      assert.deepEqual([log.volume.node, log.volume.generation], [home, original.generation]);
    },
  },
  {
    title: 'a removal during a move keeps both copies once the target has served',
    run: () => {
      const { log, away } = start(db, createUnit('backup', [volumeMount()]));
      log.move('db', away);
      log.runAgents();
      log.finishCopy();
      log.report('healthy', '', 'shop', log.get('db'));
      log.remove();
      assert.deepEqual([log.volume.node, log.volume.discarded], [away, []]);
    },
  },
  {
    title: 'a drain moves the volume of a removed deployment',
    run: () => {
      const { log, home } = startRemoved('docker');
      log.drain(home);
      log.finishCopy();
      assert.notEqual(log.volume.node, home);
      assert.equal(log.services.moves.size, 0);
    },
  },
  {
    title: 'a volume cannot be deleted while it is in use or moving',
    run: () => {
      const { log, away } = start(db);
      assert.equal(removeVolume(log, 'other'), 'volumeNotFound');
      for (const volume of ['data', undefined])
        assert.equal(removeVolume(log, volume), 'volumeInUse data');
      log.scale('db', 0);
      log.runAgents();
      assert.equal(removeVolume(log, 'data'), 'volumeInUse data');
      log.scale('db', 1);
      log.runAgents();
      const { node, generation } = log.volume;
      reportCopy(log, node, generation);
      log.move('db', away);
      log.runAgents();
      log.finishCopy();
      assert.deepEqual(describeCopies(log), [`used on ${away}`, `moving on ${node}`]);
      assert.equal(removeVolume(log, undefined), 'volumesInMove');
    },
  },
  {
    title: 'a volume that was renamed in the file is kept, and can be deleted',
    run: () => {
      const { log, home } = start(db);
      redeploy(log, createUnit('db', [volumeMount('pgdata')]));
      assert.equal(describeCopies(log)[0], `kept on ${home}`);
      assert.equal(removeVolume(log, 'pgdata'), 'volumeInUse pgdata');
      assert.equal(removeVolume(log, 'data'), undefined);
    },
  },
  {
    title: 'an old copy can be deleted by its ID while the current copy is in use',
    run: () => {
      const { log, unit } = createCluster('docker');
      redeploy(log, unit);
      const { node, generation } = log.volume;
      const away = otherThan(node);
      reportCopy(log, node, generation, 'docker');
      log.move('db', away, 'services.moveEmpty');
      log.runAgents();
      assert.deepEqual(describeCopies(log), [`used on ${away}`, `old on ${node}`]);
      assert.equal(removeVolume(log, 'data'), 'volumeInUse data');
      assert.equal(removeVolume(log, `data.g${generation}@${node}`), undefined);
      assert.deepEqual(describeCopies(log), [`used on ${away}`, `deleting on ${node}`]);
    },
  },
  {
    title: 'a deployment after a deletion gets a new volume, although the old one still exists',
    run: () => {
      const { log, unit, original, home } = startRemoved('docker');
      removeVolume(log, 'data');
      reportCopy(log, home, original.generation, 'docker');
      assert.deepEqual(describeCopies(log), [`deleting on ${home}`]);
      redeploy(log, unit);
      assert.notEqual(log.volume.generation, original.generation);
    },
  },
  {
    title: 'a pod waits until the claim of the same name has been deleted',
    run: () => {
      const { log, unit, home } = startRemoved('kubernetes');
      removeVolume(log, 'data');
      redeploy(log, unit);
      assert.equal(log.describe('db'), `pending: waiting for ${home} to delete the volume data`);
    },
  },
  {
    title: 'a removal with volumes deletes them, and changes nothing without a deployment',
    run: () => {
      const { log, unit, home } = startRemoved('docker');
      const remove = () =>
        log.attempt({ op: 'services.removeWithVolumes', name: 'shop', by: 'me' });
      remove();
      assert.deepEqual(describeCopies(log), [`kept on ${home}`]);
      redeploy(log, unit);
      remove();
      assert.deepEqual(describeCopies(log), [`deleting on ${home}`]);
    },
  },
  {
    title: 'a restored cluster does not resume a deletion',
    run: () => {
      const { log } = startRemoved('docker');
      removeVolume(log, 'data');
      log.restoreBackup();
      assert.deepEqual(describeCopies(log), []);
    },
  },
  {
    title: 'a deployment finds a volume without a record, but does not choose among several copies',
    run: () => {
      const log = new VolumeHarness();
      reportCopy(log, 'n2', 40);
      reportCopy(log, 'n1', 50);
      assert.equal(log.deployUnits(db), 'ambiguousVolume data');
      removeVolume(log, 'data.g50@n1');
      redeploy(log);
      assert.deepEqual([log.describe('db'), log.volume.generation], ['healthy on n2', 40]);
    },
  },
];
