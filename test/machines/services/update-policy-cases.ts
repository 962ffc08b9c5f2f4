import assert from 'node:assert/strict';
import { formatUpdate } from '../../../src/cli/services/update-lines.ts';
import { listUpdateConditions } from '../../../src/host/services/service-conditions.ts';
import type { Case } from '../../fixtures/cases.ts';
import { release, UpdateHarness } from './update-harness.ts';
import { volumeMount } from './volume-harness.ts';

const stopFirst = { order: 'stopFirst' } as const;
const allOld = 'a healthy, a healthy, a healthy';
const allNew = 'b healthy, b healthy, b healthy';
const withHealthCheck = { services: [{ name: 'web', health: {} }] };

/** Deploys release `b` with a policy over the healthy release `a`. */
function beginUpdate(updateConfig: object, overrides = {}, spec = {}): UpdateHarness {
  const log = UpdateHarness.running(release('a', spec, overrides));
  log.deployUnits(release('b', { ...spec, updateConfig }, overrides));
  return log;
}

/** Pauses an update after its first instance has replaced a replica and crashed. */
export function pauseUpdate(overrides = {}, spec = {}): UpdateHarness {
  const log = beginUpdate({}, overrides, spec);
  log.runAgents();
  log.crash('b', 'healthy');
  assert.equal(log.update?.state, 'paused');
  return log;
}

/** Updates that follow `update_config`. */
export const updatePolicyCases: readonly Case[] = [
  {
    title: 'an update replaces the next replica only after the monitor period, by default 5 s',
    run: () => {
      const log = beginUpdate({});
      log.runAgents();
      log.wait(4900);
      assert.equal(log.summary, 'a healthy, a healthy, b healthy');
      log.wait(100);
      assert.equal(log.summary, 'a healthy, a healthy, b healthy, b starting');
      assert.deepEqual(log.update?.services, [
        { name: 'web', state: 'updating', replicas: 3, updated: 1, failed: 0 },
      ]);
      log.finish();
      assert.equal(log.summary, allNew);
      assert.equal(log.update?.state, 'completed');
    },
  },
  {
    title: 'an update replaces `parallelism` replicas at a time and waits for `delay` in between',
    run: () => {
      const log = beginUpdate({ parallelism: 2, delayMs: 30_000, monitorMs: 1000 });
      assert.equal(log.summary, `${allOld}, b starting, b starting`);
      log.runAgents();
      log.wait(29_000);
      assert.equal(log.summary, 'a healthy, b healthy, b healthy');
      log.wait(1000);
      assert.equal(log.summary, 'a healthy, b healthy, b healthy, b starting');
      const { summary } = beginUpdate({ parallelism: 0 });
      assert.equal(summary, `${allOld}, b starting, b starting, b starting`);
    },
  },
  {
    title: 'a new instance that crashes within the monitor period pauses the update',
    run: () => {
      for (const overrides of [{}, stopFirst]) {
        const log = pauseUpdate(overrides);
        log.finish();
        assert.equal(log.summary, 'a healthy, a healthy, b healthy');
        assert.equal(log.update?.state, 'paused');
        assert.equal(listUpdateConditions(log.services)[0]?.code, 'updatePaused');
      }
    },
  },
  {
    title: 'a release that cannot start is not tried again, and the status gives the cause',
    run: () => {
      const log = beginUpdate({ parallelism: 2 });
      const { id, node } = log.find('b', 'starting');
      log.crash('b', 'starting');
      assert.equal(log.summary, `${allOld}, b stopping`);
      log.finish();
      assert.equal(log.summary, allOld);
      assert.deepEqual(formatUpdate('shop', log.update), [
        'update failed and is paused: deploy a fix, deploy the same file to try again, or roll back',
        '  web\tpaused\t0 of 3 done, 1 failed',
        `  web\t${id} failed on ${node}\texit code 3`,
        '    no such table',
      ]);
    },
  },
  {
    title: 'a crash after the monitor period, or the loss of a server, does not fail an update',
    run: () => {
      const late = beginUpdate({});
      late.runAgents();
      late.wallMs += 5000;
      late.crash('b', 'healthy');
      late.finish();
      assert.equal(late.summary, allNew);
      const evicted = beginUpdate({});
      evicted.runAgents();
      evicted.wait(4000);
      evicted.report('givenUp', '', 'shop', evicted.find('b', 'healthy'));
      evicted.runAgents();
      evicted.wait(4000);
      assert.equal(evicted.summary, 'a healthy, a healthy, b healthy');
      evicted.finish();
      assert.deepEqual([evicted.update?.state, evicted.update?.failure], ['completed', null]);
    },
  },
  {
    title: 'a failing health check fails an update at once, and an undeclared one after a minute',
    run: () => {
      const declared = beginUpdate({}, {}, withHealthCheck);
      declared.report('unhealthy', 'check failed', 'shop', declared.find('b', 'starting'));
      assert.equal(declared.update?.failure?.message, 'unhealthy: check failed');
      const slow = beginUpdate({});
      slow.report('unhealthy', 'refused', 'shop', slow.find('b', 'starting'));
      slow.wait(59_000);
      assert.equal(slow.summary, `${allOld}, b unhealthy`);
      slow.wait(1000);
      assert.equal(slow.summary, `${allOld}, b stopping`);
      assert.equal(slow.update?.failure?.message, 'did not become healthy in time: refused');
    },
  },
  {
    title: 'an update tolerates failures up to `max_failure_ratio`, and all with `continue`',
    run: () => {
      const policies = [
        [{ failuresMaxMille: 340 }, ['updating', 'paused']],
        [{ failureAction: 'continue' }, ['updating', 'updating', 'completed']],
      ] as const;
      for (const [policy, states] of policies) {
        const log = beginUpdate(policy, stopFirst);
        for (const state of states) {
          log.report('ended', '', 'shop', log.find('a', 'stopping'));
          log.crash('b', 'starting');
          assert.equal(log.update?.state, state);
        }
      }
    },
  },
  {
    title: 'a one-off service passes by completing, and fails an update by exiting with an error',
    run: () => {
      for (const isSuccess of [true, false]) {
        const log = beginUpdate({}, { ...stopFirst, replicas: 1, restart: 'never' });
        log.report('ended');
        log.end('web', isSuccess);
        assert.equal(log.update?.state, isSuccess ? 'completed' : 'paused');
      }
    },
  },
  {
    title: 'while an update is paused, old replicas restart, move and scale with the old version',
    run: () => {
      const log = pauseUpdate({}, { dependsOn: [] });
      log.crash('a', 'healthy');
      log.wait(2000);
      assert.equal(log.getAssignedRelease(log.find('a', 'starting')), 'a');
      log.runAgents();
      log.drain(log.find('a', 'healthy').node ?? '');
      log.scale('web', 4);
      log.finish();
      assert.equal(log.summary, `${allOld}, b healthy`);
      assert.ok(log.instances.every(({ node = '' }) => !log.services.nodes.get(node)?.isDraining));
    },
  },
  {
    title: 'while an update is paused, a replica that has run the new version is not downgraded',
    run: () => {
      const data = { services: [{ name: 'web', mounts: [volumeMount()] }] };
      const log = pauseUpdate({ ...stopFirst, replicas: 1 }, data);
      log.finish();
      log.move('web', log.get('web').node === 'n0' ? 'n1' : 'n0');
      log.runAgents();
      log.finishCopy();
      log.runAgents();
      assert.equal(log.summary, 'b healthy');
    },
  },
  {
    title: 'a paused update leaves serving replicas alone even if their version cannot restart',
    run: () => {
      const log = UpdateHarness.running(release('a', {}, stopFirst));
      const data = { services: [{ name: 'web', mounts: [volumeMount()] }] };
      log.deployUnits(release('b', data, stopFirst));
      log.runAgents();
      log.crash('b', 'healthy');
      log.finish();
      assert.equal(log.summary, 'a healthy, a healthy, b healthy');
      // The old version would start without its volumes being claimed.
      log.crash('a', 'healthy');
      log.finish();
      assert.equal(log.summary, 'a healthy, b healthy, b healthy');
    },
  },
  {
    title: 'deploying the same file resumes a paused update, and the next deploy clears the status',
    run: () => {
      const log = pauseUpdate();
      log.deployUnits(release('b', { updateConfig: {} }));
      log.finish();
      assert.equal(log.summary, allNew);
      assert.deepEqual([log.update?.state, log.update?.failure], ['completed', null]);
      log.deployUnits(release('b', { updateConfig: {} }));
      assert.equal(log.update, null);
    },
  },
  {
    title: 'changing only the update policy replaces no instance',
    run: () => {
      const log = UpdateHarness.running(release('a'));
      log.deployUnits(release('a', { updateConfig: { parallelism: 0 } }));
      assert.equal(log.summary, allOld);
      log.restartDeployment();
      assert.equal(log.instances.filter(({ state }) => state === 'starting').length, 3);
    },
  },
  {
    title: 'an instance that turns unhealthy is replaced after 5 s, unless that could do harm',
    run: () => {
      const data = { services: [{ name: 'web', health: {}, mounts: [volumeMount()] }] };
      const rows = [
        [{}, {}, true, 5000],
        [withHealthCheck, {}, false, 60_000],
        [{}, {}, false, 600_000],
        [data, {}, false, 600_000],
        [{}, { restart: 'never' }, true, 600_000],
      ] as const;
      for (const [spec, overrides, wasHealthy, deadlineMs] of rows) {
        const log = new UpdateHarness();
        log.deployUnits(release('a', spec, { ...overrides, replicas: 1 }));
        if (wasHealthy) log.runAgents();
        log.report('unhealthy');
        log.wait(deadlineMs - 1);
        assert.equal(log.summary, 'a unhealthy');
        log.wait(1);
        assert.equal(log.summary, 'a overdue');
      }
    },
  },
  {
    title: 'reaching feature level 11 records no decision for an instance that keeps waiting',
    run: () => {
      const log = new UpdateHarness(10);
      log.deployUnits(release('a', {}, { needs: { cpuMille: 0, memoryMib: 5000 } }));
      const { decided } = log.services;
      log.run({ type: 'raiseLevel', level: 11 });
      log.wait(1000);
      assert.equal(log.services.decided, decided);
      log.drain('n0');
      assert.match(log.describe('web'), /^pending: n0: draining; n1: not enough unreserved memory/);
    },
  },
  {
    title: 'below feature level 11, updates are not monitored and messages keep their wording',
    run: () => {
      const log = new UpdateHarness(10);
      log.deployUnits(release('a'));
      log.runAgents();
      log.deployUnits(release('b'));
      log.runAgents();
      assert.equal(log.summary, allNew);
      assert.equal(log.services.updates.size, 0);
      const reasons = new Set(log.services.decisions.values().map(({ why }) => why));
      assert.deepEqual([...reasons], ['it is wanted', 'its deployment has changed']);
      log.report('unhealthy');
      log.wait(60_000);
      assert.equal(log.summary, 'b unhealthy, b unhealthy, b unhealthy');
      log.scale('web', 1);
      assert.equal(log.services.deployments.get('shop')?.before?.units[0]?.unit.replicas, 3);
    },
  },
];
