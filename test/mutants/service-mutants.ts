import { aimedAt, inFile, type Mutant } from './mutant.ts';

/** Of the machine: no seeds, but its model. */
const serviceMutant = aimedAt('services');
/** Of what really runs: seeds with agents. */
const fleetMutant = aimedAt('fleet');

const tending = 'machines/services/node-operations.ts';
const deploying = 'machines/services/deploy.ts';
const life = 'machines/services/lifecycle.ts';
const settle = 'machines/services/reconcile.ts';
const publishing = 'machines/services/published-ports.ts';
const unit = 'machines/services/unit.ts';
const fleet = 'machines/services/fleet.ts';
const placement = 'machines/services/placement.ts';
const balance = 'machines/services/rebalance.ts';
const lease = 'host/services/node-lease.ts';
const agent = 'orchestrator/agent/agent.ts';

/** Bugs of who runs what, where; and of who ends it. */
export const serviceMutants: readonly Mutant[] = [
  serviceMutant(
    'what an agent tells of an older start counts',
    inFile(tending, 'known?.epoch === told.epoch && ', 'known !== undefined && '),
  ),
  serviceMutant(
    'a successor takes over when it runs, and not when it is well',
    inFile(
      tending,
      "fleet.set({ ...known, state: 'running' });",
      'becomeWell(fleet, known, told.addresses);',
    ),
  ),
  serviceMutant(
    'a successor that fails takes the one with it that served',
    inFile(
      life,
      'fleet.set({ ...before, failures, dueAtMs, message: messageOf(why) });',
      'fleet.forget(before);',
    ),
  ),
  serviceMutant(
    'a database that is restarted goes where its volume is not',
    inFile(settle, 'prefers: one.node, after: one', 'after: one'),
  ),
  serviceMutant(
    'nothing leaves a node that drains while another replica fails',
    inFile(settle, 'version === this.#version ? 0 : this.#unwell', 'this.#unwell'),
  ),
  fleetMutant(
    'a service that comes into another unit begins before the old one has ended',
    inFile(fleet, 'one.services.some(service => unit.services.includes(service))', 'false'),
  ),
  serviceMutant(
    'a service moves back as soon as the loads have changed sides',
    inFile(balance, 'const quietsBeforeReturn = 10;', 'const quietsBeforeReturn = 1;'),
  ),
  serviceMutant(
    'a moment of uneven load moves a service',
    inFile(balance, 'nowMs - (unevenSinceMs ?? nowMs) < afterMs', 'afterMs < 0'),
  ),
  serviceMutant(
    'the whole load of a node moves with the only service that makes it',
    inFile(balance, '2 * share - gapOf(high, low)', '0 * share'),
  ),
  serviceMutant(
    'two deployments publish the same port',
    inFile(publishing, 'if (taken.has(port)) throw', 'if (port === 0) throw'),
  ),
  serviceMutant(
    'an instance that people connect to ends before others are known to serve them',
    inFile(unit, 'Math.max(drainMs, switchMs)', 'drainMs'),
  ),
  serviceMutant(
    'what is on its way out counts as load of its node',
    inFile(placement, '  if (isLeaving(instance)) return;\n', ''),
  ),
  serviceMutant(
    'the memory of what is on its way out is given to others',
    inFile(
      fleet,
      '!mayRun(instance)) return;',
      "!mayRun(instance) || instance.state === 'stopping') return;",
    ),
  ),
  serviceMutant(
    'a database that its server has given up for a moment begins without its data',
    inFile(
      life,
      "if (isBack || isLost || wanted.unit.order === 'startFirst') {",
      'if (one !== undefined) {',
    ),
  ),
  serviceMutant(
    'a version that was called back takes the place of the one that serves',
    inFile(settle, 'isOnlyTried && one.version !== version', 'isOnlyTried && version === 0'),
  ),
  serviceMutant(
    'one that has no room keeps the others from their update',
    inFile(settle, "return fleet.instance(one.id)?.state !== 'pending';", 'return true;'),
  ),
  serviceMutant(
    'all instances of a service are replaced at once',
    inFile(settle, 'if (isBusy || isWaiting) return false;', 'if (isWaiting) return false;'),
  ),
  serviceMutant(
    'a node that drains keeps what it has',
    inFile(settle, 'return isDraining ? ', 'return isDraining && one.node === undefined ? '),
  ),
  serviceMutant(
    'a fact of an older boot keeps a node alive',
    inFile(tending, 'incarnation > known.incarnation || known.isLost', 'true'),
  ),
  serviceMutant(
    'an instance that was not well in time has its place taken before it has ended',
    inFile(
      life,
      "      fleet.set({ ...one, state: 'overdue', dueAtMs: 0 });",
      "      fleet.set({ ...one, state: 'failed', dueAtMs: fleet.at.nowMs });",
    ),
  ),
  serviceMutant(
    'the agent that has come takes the word of the one that goes for its own',
    inFile(tending, 'node?.agentEpoch === epoch;', 'node !== undefined;'),
  ),
  serviceMutant(
    'what had to end first is forgotten, and with it why another one comes',
    inFile(settle, 'comesFrom: one.node, ', ''),
  ),
  serviceMutant(
    'what no server can run is waited for',
    inFile(deploying, 'if (!isSettled || ', 'if (isSettled || '),
  ),
  fleetMutant(
    'an agent believes a lease from before its machine was started again',
    inFile(agent, 'memory?.boot === boot;', 'memory !== undefined;'),
  ),
  fleetMutant(
    'a node counts its lease from when it hears of it',
    inFile(
      lease,
      'return isTrusted ? sample.atMs : undefined;',
      'return isTrusted ? host.now() : undefined;',
    ),
  ),
  fleetMutant(
    'services are given to others before their node has ended them',
    inFile('machines/services/state.ts', 'graceMs: 8000,', 'graceMs: 2500,'),
  ),
  serviceMutant(
    'a shorter time of grace counts for nodes that have not heard of it',
    inFile(tending, 'silentMs >= graceMs && nowMs >= settlesAtMs', 'silentMs >= graceMs'),
    inFile(tending, 'const { graceMs, settlesAtMs }', 'const { graceMs }'),
  ),
  serviceMutant(
    'what its node has given up counts as failed',
    inFile(tending, "told.is === 'ended')", "told.is === 'ended' || told.is === 'givenUp')"),
  ),
  fleetMutant(
    'an agent ends nothing when its lease is over',
    inFile(
      agent,
      "if (!task.mayOverlap) task.giveUp('kill');",
      "if (task.mayOverlap) task.giveUp('kill');",
    ),
  ),
  fleetMutant(
    'a new agent starts again what the one before has ended',
    inFile(agent, ' && epoch > this.#floorEpoch', ''),
  ),
  fleetMutant(
    'an agent counts its lease from the answer, however long that was on its way',
    inFile(agent, 'askedAtMs + told.leaseMs', 'this.#options.now() + 2 * told.leaseMs'),
    inFile(agent, '    const askedAtMs = this.#options.now();\n', ''),
  ),
];
