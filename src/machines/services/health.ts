import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, list, optional } from '../../common/codec/codecs.ts';
import { hasCompleted, type ServiceState, serviceStates } from '../../common/service-states.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { type QueryContext, stepwiseQuery } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { deploymentsMax } from './deploy.ts';
import { countRecentFailures } from './failures.ts';
import type { Instance } from './instance.ts';
import { unitKey } from './scheduling/placement.ts';
import type { ServicesState } from './state.ts';
import { serviceNameCodec } from './unit.ts';
import { findUnitUpdate, type UnitUpdate } from './updates/record.ts';
import { isDependencyWait } from './wording.ts';

/* Judges the health of services. Nothing here is replicated, so the rules can change in any release. */

/** An instance may be unhealthy or wait for a server this long, as it does in a start or a move. */
export const settleMs = 10_000;
const crashLoopFailuresMin = 3;

const unitHealthCodec = fields({
  deployment: serviceNameCodec,
  /** The first service of the unit. */
  service: serviceNameCodec,
  state: enumeration(...serviceStates),
  replicas: count(),
  /** The replicas that are healthy or have completed. */
  ready: count(),
});
export type UnitHealth = ValueOf<typeof unitHealthCodec>;

/** Returns the health of every unit that has replicas, in all deployments or in the named ones. */
export const healthQuery = stepwiseQuery({
  input: { deployments: optional(list(serviceNameCodec, { max: deploymentsMax })) },
  output: { units: list(unitHealthCodec) },
  permission: () => needs.any([needs.readServices(), needs.monitor()]),
  cost: ({ instances, deployments }: ServicesState) => instances.size + deployments.size,
  *execute(state: ServicesState, { deployments }, { wallMs }: QueryContext) {
    return { units: yield* assessUnits(state, wallMs, deployments) };
  },
});

export function* assessUnits(
  { deployments, instances, updates }: ServicesState,
  wallMs: number,
  names?: readonly string[],
): Steps<UnitHealth[]> {
  const isStepOver = createRowCounter();
  const instancesByUnit = Map.groupBy(instances.values(), unitKey);
  const selected = names && new Set(names);
  const units: UnitHealth[] = [];
  for (const [deployment, { plan }] of deployments.entries()) {
    if (selected?.has(deployment) === false) continue;
    for (const { unit } of plan.units) {
      const { name: service, replicas } = unit;
      if (isStepOver(1 + replicas)) yield;
      if (replicas === 0) continue;
      const own = instancesByUnit.get(unitKey({ deployment, unit: service })) ?? [];
      const update = findUnitUpdate(updates.get(deployment), service);
      units.push({ deployment, service, replicas, ...assessUnit(own, replicas, update, wallMs) });
    }
  }
  return units;
}

function assessUnit(
  instances: readonly Instance[],
  replicas: number,
  update: UnitUpdate | undefined,
  wallMs: number,
): Pick<UnitHealth, 'state' | 'ready'> {
  const byReplica = Map.groupBy(instances, ({ replica }) => replica);
  const states: ServiceState[] = [];
  let ready = 0;
  for (let replica = 0; replica < replicas; replica += 1) {
    const own = byReplica.get(replica) ?? [];
    const serving = own.find(instance => instance.state === 'healthy' || hasCompleted(instance));
    const judged = serving ?? own.find(({ replaces }) => replaces !== undefined) ?? own[0];
    states.push(judged === undefined ? 'starting' : assessInstance(judged, wallMs));
    ready += Number(serving !== undefined);
  }
  if (update?.state === 'running') states.push('updating');
  if (update?.state === 'paused') states.push('paused');
  return { state: pickWorstState(states), ready };
}

function assessInstance(instance: Instance, wallMs: number): ServiceState {
  const { state, message, changedAtMs } = instance;
  if (state === 'stopped') return hasCompleted(instance) ? 'completed' : 'degraded';
  const isLate = wallMs - changedAtMs >= settleMs;
  if (state === 'pending') return isLate ? assessWait(message) : 'starting';
  const failures = countRecentFailures(instance, wallMs);
  if (failures >= crashLoopFailuresMin) return 'crashing';
  if (state === 'healthy') return 'healthy';
  // The start timeout bounds these states, and a pull can take minutes.
  const isStarting = state === 'starting' || state === 'running' || !isLate;
  return isStarting && failures === 0 && state !== 'overdue' ? 'starting' : 'degraded';
}

function assessWait(message: string): ServiceState {
  // A dependency that fails is reported itself.
  if (isDependencyWait(message)) return 'starting';
  return message.startsWith('waiting for ') ? 'degraded' : 'unplaced';
}

export const pickWorstState = (states: readonly ServiceState[]): ServiceState =>
  serviceStates.find(state => states.includes(state)) ?? 'idle';
