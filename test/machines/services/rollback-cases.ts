import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { release, UpdateHarness } from './update-harness.ts';
import { pauseUpdate } from './update-policy-cases.ts';

const rollsBack = { updateConfig: { monitorMs: 60_000, failureAction: 'rollback' } };
const allOld = 'a healthy, a healthy, a healthy';
const db = (label: string, spec = {}) => release(label, spec, { name: 'db', replicas: 1 });
const needsDb = { dependsOn: [{ service: 'db', condition: 'healthy' }] };
const rollBack = { op: 'services.rollBack', name: 'shop', by: 'me' } as const;

/** Starts with release `b`, which has completely replaced `a`. */
function startAfterUpdate(spec = {}): UpdateHarness {
  const log = UpdateHarness.running(release('a'));
  log.deployUnits(release('b', spec));
  log.finish();
  return log;
}

/** Automatic and requested rollbacks, and their target. */
export const rollbackCases: readonly Case[] = [
  {
    title: 'a release that crashes after 5 s is rolled back, and the other replicas are untouched',
    run: () => {
      const log = UpdateHarness.running(release('a'));
      const untouched = log.instances.slice(1);
      log.deployUnits(release('b', rollsBack));
      log.runAgents();
      log.wait(5000);
      log.crash('b', 'healthy');
      assert.equal(log.update?.state, 'rolling_back');
      log.finish();
      assert.equal(log.summary, allOld);
      assert.deepEqual(log.instances.slice(1), untouched);
      assert.equal(log.update?.state, 'rolled_back');
      assert.equal(log.update?.failure?.message, 'exit code 3\nno such table');
      assert.equal(log.attempt(rollBack), 'nothingBefore');
    },
  },
  {
    title: 'a rollback follows `rollback_config`, and pauses if it fails',
    run: () => {
      const rollbackConfig = { parallelism: 2, order: 'stopFirst', failureAction: 'rollback' };
      const log = startAfterUpdate({ rollbackConfig });
      log.rollBack();
      assert.equal(log.summary, 'a pending, a pending, b healthy, b stopping, b stopping');
      log.runAgents();
      log.crash('a', 'healthy');
      log.finish();
      assert.equal(log.update?.state, 'rollback_paused');
      assert.equal(log.summary, 'a healthy, a healthy, b healthy');
    },
  },
  {
    title: 'a failed restart pauses instead of returning to the previous release',
    run: () => {
      const log = startAfterUpdate(rollsBack);
      log.restartDeployment();
      const successor = log.instances.find(({ state }) => state === 'starting');
      log.report('ended', '', 'shop', successor);
      log.finish();
      assert.equal(log.update?.state, 'paused');
      assert.equal(log.summary, 'b healthy, b healthy, b healthy');
    },
  },
  {
    title: 'an automatic rollback restores the failed service and its dependents, and no other',
    run: () => {
      const cache = (label: string) => release(label, {}, { name: 'cache', replicas: 1 });
      const log = UpdateHarness.running(db('db1'), release('a', needsDb), cache('cache1'));
      log.deployUnits(db('db2', rollsBack), release('b', needsDb), cache('cache2'));
      log.crash('db2', 'starting');
      log.finish();
      assert.equal(log.summary, `${allOld}, cache2 healthy, db1 healthy`);
      assert.equal(log.update?.state, 'rolled_back');
      log.rollBack();
      log.finish();
      assert.equal(log.summary, `${allOld}, cache1 healthy, db1 healthy`);
    },
  },
  {
    title: 'the replicas of a service still restart while the update of its dependency is paused',
    run: () => {
      const log = UpdateHarness.running(db('db1'), release('a', needsDb));
      log.deployUnits(db('db2'), release('b', needsDb));
      log.report('running', '', 'shop', log.find('db2', 'starting'));
      log.crash('db2', 'running');
      log.crash('a', 'healthy');
      log.finish();
      assert.equal(log.summary, `${allOld}, db1 healthy`);
    },
  },
  {
    title: 'an automatic rollback pauses if another deployment has taken the old port',
    run: () => {
      const publishes = [{ service: 'web', host: '127.0.0.1', port: 8080, target: 80 }];
      const log = UpdateHarness.running(release('a', {}, { publishes }));
      log.deployUnits(release('b', rollsBack));
      log.deploy(0, 'blog', { publishes });
      log.crash('b', 'starting');
      assert.equal(log.update?.state, 'paused');
    },
  },
  {
    title: 'a scale keeps the rollback target, whether it is a command or a changed file',
    run: () => {
      for (const scale of [
        (log: UpdateHarness) => log.scale('web', 2),
        (log: UpdateHarness) => log.deployUnits(release('b', {}, { replicas: 2 })),
      ]) {
        const log = startAfterUpdate();
        scale(log);
        log.rollBack();
        log.finish();
        assert.equal(log.summary, 'a healthy, a healthy');
        assert.deepEqual([log.update?.state, log.update?.failure], ['rolled_back', null]);
      }
    },
  },
  {
    title: 'a rollback is refused if the only release has been scaled',
    run: () => {
      for (const scale of [
        (log: UpdateHarness, replicas: number) => log.scale('web', replicas),
        (log: UpdateHarness, replicas: number) => log.deployUnits(release('a', {}, { replicas })),
      ]) {
        const log = UpdateHarness.running(release('a'));
        scale(log, 0);
        scale(log, 3);
        assert.equal(log.services.deployments.get('shop')?.before, undefined);
        assert.equal(log.attempt(rollBack), 'nothingBefore');
        log.finish();
        assert.equal(log.summary, allOld);
      }
    },
  },
  {
    title: 'a scale that level 18 stored as the rollback target is not restored at level 19',
    run: () => {
      const log = new UpdateHarness(18);
      log.deployUnits(release('a'));
      log.scale('web', 0);
      assert.equal(log.attempt(rollBack), undefined);
      log.run({ type: 'raiseLevel', level: 19 });
      assert.equal(log.attempt(rollBack), 'nothingBefore');
      log.finish();
      assert.equal(log.summary, allOld);
    },
  },
  {
    title: 'a failed or unfinished release does not become the rollback target',
    run: () => {
      const unfinished = UpdateHarness.running(release('a'));
      unfinished.deployUnits(release('b'));
      unfinished.runAgents();
      for (const log of [pauseUpdate(), unfinished]) {
        log.deployUnits(release('c', rollsBack));
        log.wait(0);
        log.crash('c', 'starting');
        log.finish();
        assert.equal(log.summary, allOld);
      }
    },
  },
  {
    title: 'a release that has recovered on all replicas becomes the rollback target',
    run: () => {
      const log = pauseUpdate({ replicas: 1 });
      log.finish();
      log.deployUnits(release('c', rollsBack, { replicas: 1 }));
      log.crash('c', 'starting');
      log.finish();
      assert.equal(log.summary, 'b healthy');
    },
  },
  {
    title: 'placement reasons name the event that led to them',
    run: () => {
      const log = UpdateHarness.running(db('db1'), release('a', needsDb, { replicas: 1 }));
      log.deployUnits(db('db2'), release('a', needsDb, { replicas: 1 }));
      log.finish();
      log.rollBack();
      assert.deepEqual(
        log.services.decisions.values().map(({ unit, why }) => `${unit}: ${why}`),
        [
          ...['db: new replica', 'web: waiting for db to become healthy', 'web: dependency ready'],
          ...['db: update', 'db: rollback'],
        ],
      );
    },
  },
];
