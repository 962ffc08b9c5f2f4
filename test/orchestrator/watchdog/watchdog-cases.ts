import assert from 'node:assert/strict';
import { Watchdog } from '../../../src/orchestrator/watchdog/watchdog.ts';
import type { Case } from '../../fixtures/cases.ts';

function createMachine() {
  const machine = {
    ...{ nowMs: 0, isAgentAlive: true, running: ['web', 'kept'], onList: (): void => undefined },
    lease: { leaseEndsAtMs: 5000, overlapping: ['kept 1'] } as
      | { leaseEndsAtMs: number; overlapping: string[] }
      | undefined,
  };
  const listTargets = async () => {
    machine.onList();
    return machine.running.map(instance => ({
      ...{ instance, epoch: 1 },
      kill: async () => machine.running.splice(machine.running.indexOf(instance), 1),
    }));
  };
  const environment = {
    ...{ readLease: () => machine.lease, isAgentAlive: () => machine.isAgentAlive },
    ...{ now: () => machine.nowMs, sources: [listTargets] },
  };
  return { machine, environment, watchdog: new Watchdog(environment) };
}

export const watchdogCases: readonly Case[] = [
  {
    title: 'the watchdog kills fenced instances only after the lease, and then finishes',
    run: async () => {
      const { machine, watchdog } = createMachine();
      Object.assign(machine, { nowMs: 4999, isAgentAlive: false });
      await watchdog.check();
      assert.deepEqual(machine.running, ['web', 'kept']);
      machine.nowMs = 5250;
      await watchdog.check();
      assert.deepEqual(machine.running, ['kept']);
      assert.ok(!watchdog.isFinished, 'the kill is not yet confirmed');
      await watchdog.check();
      assert.ok(watchdog.isFinished);
    },
  },
  {
    title: 'the watchdog spares instances if the lease is renewed while it lists them',
    run: async () => {
      const { machine, watchdog } = createMachine();
      machine.nowMs = 6000;
      machine.onList = () =>
        Object.assign(machine, { lease: { leaseEndsAtMs: 11_000, overlapping: [] } });
      await watchdog.check();
      assert.deepEqual(machine.running, ['web', 'kept']);
    },
  },
  {
    title: 'without a saved lease, the watchdog kills instances only once the agent is gone',
    run: async () => {
      const { machine, watchdog } = createMachine();
      machine.lease = undefined;
      await watchdog.check();
      assert.equal(machine.running.length, 2);
      machine.isAgentAlive = false;
      await watchdog.check();
      assert.deepEqual(machine.running, []);
    },
  },
  {
    title: 'an unreachable engine keeps the watchdog running, and does not delay other drivers',
    run: async () => {
      const { machine, environment } = createMachine();
      const unreachable = () => Promise.reject(new Error('no engine'));
      const watchdog = new Watchdog({
        ...environment,
        sources: [unreachable, ...environment.sources],
      });
      Object.assign(machine, { nowMs: 6000, isAgentAlive: false });
      await watchdog.check();
      await watchdog.check();
      assert.deepEqual(machine.running, ['kept']);
      assert.ok(!watchdog.isFinished);
    },
  },
];
