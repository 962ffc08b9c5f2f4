import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import {
  createUnit,
  db,
  dependsOn,
  servers,
  shared,
  start,
  startMove,
  VolumeHarness,
  volumeMount,
} from './volume-harness.ts';

const bindMount = { kind: 'folder', source: '/srv' };
const users = ['db', 'backup'].map(name => createUnit(name, [volumeMount()], shared));

/** Returns a move of `db` and `backup` in which only `backup` is healthy on the target so far. */
function startSidecarFirst() {
  const { log, home, away } = start(...users);
  log.move('db', away);
  log.runAgents();
  log.finishCopy();
  log.report('healthy', '', 'shop', log.get('backup'));
  return { log, home, away };
}

/** Cases in which a restore, an upgrade or a partly failed start could cost data or block a service. */
export const volumeSafetyCases: readonly Case[] = [
  {
    title: 'former users of a volume do not restart until its move has stopped them all',
    run() {
      const names = ['web', 'store'];
      const owner = createUnit('db', [volumeMount()], shared);
      const { log, home, away } = start(
        owner,
        ...names.map(name => createUnit(name, [volumeMount()], shared)),
      );
      // Leave only the volume's server, so that the former users stay on it.
      for (const node of servers.filter(name => name !== home))
        log.attempt({ op: 'services.mark', node, as: 'cordoned', by: 'me' });
      log.deployUnits(owner, ...names.map(name => createUnit(name, [])));
      log.runAgents();
      log.attempt({ op: 'services.mark', node: away, as: 'open', by: 'me' });
      assert.equal(log.move('db', away), undefined);
      log.report('ended', '', 'shop', log.get('web'));
      assert.equal(log.describe('web'), `pending: waiting for its volumes to be moved to ${away}`);
      log.runAgents();
      assert.equal(log.services.moves.get('shop')?.phase, 'copying');
    },
  },
  ...(['copying', 'starting'] as const).map(phase => ({
    title: `a restore drops a move that is ${phase} and discards no copy`,
    run: () => {
      const { log, home, away } = startMove();
      const attempt = log.beginCopy();
      if (phase === 'starting') log.finishCopy(undefined, attempt);
      log.restoreBackup();
      log.lose(away);
      assert.equal(log.services.moves.size, 0);
      assert.deepEqual(
        [log.volume.node, log.volume.discarded],
        [phase === 'copying' ? home : away, []],
      );
    },
  })),
  {
    title: 'a restore returns a move that is reverting to its source and discards no copy',
    run: () => {
      const { log, home, away } = start(...users);
      const { generation } = log.volume;
      log.move('db', away);
      log.runAgents();
      log.finishCopy();
      log.end('db', false);
      assert.equal(log.services.moves.get('shop')?.phase, 'reverting');
      log.restoreBackup();
      log.runAgents();
      assert.equal(log.describe('db'), `healthy on ${home}`);
      assert.deepEqual([log.volume.generation, log.volume.discarded], [generation, []]);
    },
  },
  {
    title: 'a move discards the old copy only when every user is healthy',
    run: () => {
      const { log, home } = startSidecarFirst();
      log.restart();
      assert.equal(log.volume.discarded.length, 0);
      log.report('healthy', '', 'shop', log.get('db'));
      assert.deepEqual([log.services.moves.size, log.volume.discarded[0]?.node], [0, home]);
    },
  },
  ...['a user exits', 'the target is lost'].map(event => ({
    title: `a move keeps both copies and the new writes if ${event} after another was healthy`,
    run: () => {
      const { log, home, away } = startSidecarFirst();
      if (event === 'a user exits') log.end('db', false);
      else log.lose(away);
      assert.deepEqual(
        [log.services.moves.size, log.volume.node, log.volume.discarded],
        [0, away, []],
      );
      assert.ok(log.volume.message.includes(`the old copy on ${home} is kept`));
    },
  })),
  ...[true, false].map(completes => ({
    title: `a move ends if a user depends on a one-off user that ${completes ? 'completes' : 'keeps running'}`,
    run: () => {
      const { log, away } = start(
        createUnit('job', [volumeMount()], shared, { restart: 'never' }),
        createUnit('db', [volumeMount()], { ...shared, ...dependsOn('job', 'completed') }),
      );
      log.move('job', away);
      log.runAgents();
      log.finishCopy();
      if (completes) log.end('job', true);
      assert.equal(log.volume.discarded.length, 0);
      log.runAgents();
      assert.deepEqual(
        [log.services.moves.size, log.volume.node, log.volume.discarded.length],
        [0, away, Number(completes)],
      );
    },
  })),
  {
    title: 'a rollback to a plan from feature level 6 returns to the volume of that plan',
    run: () => {
      const log = new VolumeHarness(6);
      log.deployUnits(db);
      log.runAgents();
      const { node = '' } = log.get('db');
      log.deployUnits(createUnit('web', []));
      log.runAgents();
      log.run({ type: 'raiseLevel', level: 7 });
      log.attempt({ op: 'services.mark', node, as: 'cordoned', by: 'me' });
      log.rollBack();
      log.runAgents();
      assert.deepEqual([log.describe('db'), log.volume.generation], [`healthy on ${node}`, 0]);
    },
  },
  {
    title:
      'a deployment from feature level 6 claims unrecorded volumes by their old name until it is removed',
    run: () => {
      const log = new VolumeHarness(6);
      log.deployUnits({ ...db, replicas: 0 });
      log.run({ type: 'raiseLevel', level: 7 });
      log.scale('db', 1);
      log.restart();
      log.runAgents();
      assert.equal(log.volume.generation, 0);
      log.remove();
      log.runAgents();
      log.deployUnits(db);
      log.runAgents();
      assert.notEqual(log.volume.generation, 0);
    },
  },
  {
    title: 'a drain copies the managed volume of a stopped service whose bind mount has a new path',
    run: () => {
      const withBind = (source: string, replicas: number) =>
        createUnit('db', [volumeMount(), { kind: 'folder', source }], {}, { replicas });
      const { log, home } = start(withBind('/old', 1));
      log.deployUnits(withBind('/new', 0));
      log.runAgents();
      log.drain(home);
      const { to } = log.services.moves.get('shop') ?? {};
      log.finishCopy();
      log.scale('db', 1);
      log.runAgents();
      assert.equal(log.describe('db'), `healthy on ${to}`);
    },
  },
  {
    title: 'a failed first start releases a bind mount once no other instance may use it',
    run: () => {
      const log = new VolumeHarness();
      log.deployUnits(...['db', 'backup'].map(name => createUnit(name, [bindMount], shared)));
      for (const instance of log.instances) log.claim(instance);
      log.end('db', false);
      assert.equal(log.services.volumes.size, 1);
      log.end('backup', false);
      log.lose(log.get('db').node);
      assert.equal(log.get('db').state, 'starting');
    },
  },
  {
    title: 'a failed start keeps a bind mount that was used, moved or adopted',
    run: () => {
      const unit = createUnit('db', [bindMount]);
      const used = start(unit).log;
      const { log: moved, away } = start(unit);
      moved.move('db', away, 'services.moveEmpty');
      moved.end('db', true);
      const adopted = new VolumeHarness(6);
      adopted.deployUnits(unit);
      adopted.run({ type: 'raiseLevel', level: 7 });
      for (const log of [used, moved, adopted]) {
        log.end('db', false);
        assert.equal(log.volume.node, log.get('db').node);
      }
    },
  },
  ...[1, 2].map(replicas => ({
    title: `a service ${replicas === 1 ? 'starts' : 'still waits'} after a rerun of 1 of ${replicas} failed replicas of its dependency`,
    run: () => {
      const { log } = start(
        createUnit('job', [volumeMount()], {}, { restart: 'never', replicas }),
        createUnit('web', [], dependsOn('job', 'completed')),
      );
      for (const job of log.instances.filter(({ unit }) => unit === 'job'))
        log.report('ended', '', 'shop', job);
      log.move('job', 'n2', 'services.moveEmpty');
      log.runAgents();
      log.end('job', true);
      assert.match(log.describe('web'), replicas === 1 ? /^starting/ : /but it has failed$/);
    },
  })),
];
