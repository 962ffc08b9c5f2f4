import { aimedAt, inFile, type Mutant } from './mutant.ts';

/** These mutants are checked against the services reference model instead of the simulator. */
const serviceMutant = aimedAt('services');
/** These mutants are checked with simulation seeds that run agents. */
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

/** Mutants of service placement, updates and fencing. */
export const serviceMutants: readonly Mutant[] = [
  serviceMutant(
    'an agent report with a stale epoch is accepted',
    inFile(tending, 'known?.epoch === told.epoch && ', 'known !== undefined && '),
  ),
  serviceMutant(
    'a replacement takes over before it is healthy',
    inFile(
      tending,
      "fleet.set({ ...known, state: 'running' });",
      'becomeWell(fleet, known, told.addresses);',
    ),
  ),
  serviceMutant(
    'a failed replacement also removes the serving instance',
    inFile(
      life,
      'fleet.set({ ...before, failures, dueAtMs, message: messageOf(why) });',
      'fleet.forget(before);',
    ),
  ),
  serviceMutant(
    'a restarted database moves away from its volume',
    inFile(settle, 'prefers: one.node, after: one', 'after: one'),
  ),
  serviceMutant(
    'a failing replica blocks a node drain',
    inFile(settle, 'version === this.#version ? 0 : this.#unwell', 'this.#unwell'),
  ),
  fleetMutant(
    'a service moved to another unit starts before its old instance stops',
    inFile(fleet, 'one.services.some(service => unit.services.includes(service))', 'false'),
  ),
  serviceMutant(
    'rebalancing moves a service back without the extended cooldown',
    inFile(balance, 'const quietsBeforeReturn = 10;', 'const quietsBeforeReturn = 1;'),
  ),
  serviceMutant(
    'a brief load imbalance moves a service',
    inFile(balance, 'nowMs - (unevenSinceMs ?? nowMs) < afterMs', 'afterMs < 0'),
  ),
  serviceMutant(
    'rebalancing moves a service although that only reverses the imbalance',
    inFile(balance, '2 * share - gapOf(high, low)', '0 * share'),
  ),
  serviceMutant(
    'two deployments publish the same port',
    inFile(publishing, 'if (taken.has(port)) throw', 'if (port === 0) throw'),
  ),
  serviceMutant(
    'an instance with published ports stops before proxies switch over',
    inFile(unit, 'Math.max(drainMs, switchMs)', 'drainMs'),
  ),
  serviceMutant(
    'stopping instances count towards the load of a node',
    inFile(placement, '  if (isLeaving(instance)) return;\n', ''),
  ),
  serviceMutant(
    'the memory of a stopping instance is reassigned too early',
    inFile(
      fleet,
      '!mayRun(instance)) return;',
      "!mayRun(instance) || instance.state === 'stopping') return;",
    ),
  ),
  serviceMutant(
    'a briefly fenced database restarts on a node without its data',
    inFile(
      life,
      "if (isBack || isLost || wanted.unit.order === 'startFirst') {",
      'if (one !== undefined) {',
    ),
  ),
  serviceMutant(
    'a rolled-back version replaces the serving instance',
    inFile(settle, 'isOnlyTried && one.version !== version', 'isOnlyTried && version === 0'),
  ),
  serviceMutant(
    'an instance that cannot be placed blocks the rolling update',
    inFile(settle, "return fleet.instance(one.id)?.state !== 'pending';", 'return true;'),
  ),
  serviceMutant(
    'all instances of a service are replaced at once',
    inFile(settle, 'if (isBusy || isWaiting) return false;', 'if (isWaiting) return false;'),
  ),
  serviceMutant(
    'a draining node keeps its instances',
    inFile(settle, 'return isDraining ? ', 'return isDraining && one.node === undefined ? '),
  ),
  serviceMutant(
    'gossip from an older incarnation renews a node lease',
    inFile(tending, 'incarnation > known.incarnation || known.isLost', 'true'),
  ),
  serviceMutant(
    'an instance that missed its start deadline is replaced before it stops',
    inFile(
      life,
      "      fleet.set({ ...one, state: 'overdue', dueAtMs: 0 });",
      "      fleet.set({ ...one, state: 'failed', dueAtMs: fleet.at.nowMs });",
    ),
  ),
  serviceMutant(
    'a leave request from the previous agent is applied to the new agent',
    inFile(tending, 'node?.agentEpoch === epoch;', 'node !== undefined;'),
  ),
  serviceMutant(
    'a stop-first replacement does not record the node it came from',
    inFile(settle, 'comesFrom: one.node, ', ''),
  ),
  serviceMutant(
    'a deployment is accepted although no server has its driver',
    inFile(deploying, 'if (!isSettled || ', 'if (isSettled || '),
  ),
  fleetMutant(
    'an agent trusts a lease from before a reboot',
    inFile(agent, 'memory?.boot === boot;', 'memory !== undefined;'),
  ),
  fleetMutant(
    'a node counts its lease from when it learns of the renewal',
    inFile(
      lease,
      'return isTrusted ? sample.atMs : undefined;',
      'return isTrusted ? host.now() : undefined;',
    ),
  ),
  fleetMutant(
    'services are reassigned before their node has fenced them',
    inFile('machines/services/state.ts', 'graceMs: 8000,', 'graceMs: 2500,'),
  ),
  serviceMutant(
    'a shortened grace period applies before nodes learn of it',
    inFile(tending, 'silentMs >= graceMs && nowMs >= settlesAtMs', 'silentMs >= graceMs'),
    inFile(tending, 'const { graceMs, settlesAtMs }', 'const { graceMs }'),
  ),
  serviceMutant(
    'an instance fenced by its node counts as failed',
    inFile(tending, "told.is === 'ended')", "told.is === 'ended' || told.is === 'givenUp')"),
  ),
  fleetMutant(
    'an agent does not stop instances when its lease expires',
    inFile(
      agent,
      "if (!task.mayOverlap) task.giveUp('kill');",
      "if (task.mayOverlap) task.giveUp('kill');",
    ),
  ),
  fleetMutant(
    'a new agent restarts instances that the previous agent stopped',
    inFile(agent, ' && epoch > this.#floorEpoch', ''),
  ),
  fleetMutant(
    'an agent counts its lease from the response instead of the request',
    inFile(agent, 'askedAtMs + told.leaseMs', 'this.#options.now() + 2 * told.leaseMs'),
    inFile(agent, '    const askedAtMs = this.#options.now();\n', ''),
  ),
];
