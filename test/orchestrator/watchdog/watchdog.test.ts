import test from 'ava';
import { Watchdog } from '../../../src/orchestrator/watchdog/watchdog.ts';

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

test('the watchdog kills fenced instances only after the lease, and then finishes', async t => {
  const { machine, watchdog } = createMachine();
  Object.assign(machine, { nowMs: 4999, isAgentAlive: false });
  await watchdog.check();
  t.deepEqual(machine.running, ['web', 'kept']);
  machine.nowMs = 5250;
  await watchdog.check();
  t.deepEqual(machine.running, ['kept']);
  t.false(watchdog.isFinished, 'the kill is not yet confirmed');
  await watchdog.check();
  t.true(watchdog.isFinished);
});

test('the watchdog spares instances if the lease is renewed while it lists them', async t => {
  const { machine, watchdog } = createMachine();
  machine.nowMs = 6000;
  machine.onList = () =>
    Object.assign(machine, { lease: { leaseEndsAtMs: 11_000, overlapping: [] } });
  await watchdog.check();
  t.deepEqual(machine.running, ['web', 'kept']);
});

test('without a saved lease, the watchdog kills instances only once the agent is gone', async t => {
  const { machine, watchdog } = createMachine();
  machine.lease = undefined;
  await watchdog.check();
  t.is(machine.running.length, 2);
  machine.isAgentAlive = false;
  await watchdog.check();
  t.deepEqual(machine.running, []);
});

test('an unreachable engine keeps the watchdog running, and does not delay other drivers', async t => {
  const { machine, environment } = createMachine();
  const unreachable = () => Promise.reject(new Error('no engine'));
  const watchdog = new Watchdog({ ...environment, sources: [unreachable, ...environment.sources] });
  Object.assign(machine, { nowMs: 6000, isAgentAlive: false });
  await watchdog.check();
  await watchdog.check();
  t.deepEqual(machine.running, ['kept']);
  t.false(watchdog.isFinished);
});
