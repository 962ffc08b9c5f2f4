import type { ConditionReport } from '../../common/conditions/condition.ts';
import { runToEnd } from '../../common/steps.ts';
import { assessUnits, settleMs } from '../../machines/services/health.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { unitKey } from '../../machines/services/scheduling/placement.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';

/** Per code. Each service still has its metrics. */
const namedServicesMax = 20;
/** Assessing visits every instance, and every status request lists the conditions. */
const assessIntervalMs = 1000;

const problems = {
  crashing: { code: 'serviceCrashing', phrase: 'keeps failing, and has' },
  unplaced: { code: 'serviceUnplaced', phrase: 'cannot be placed, and has' },
  degraded: { code: 'serviceDegraded', phrase: 'has' },
} as const;

/** Reports unhealthy services and paused updates while this server leads. */
export function watchServices({ conditions, host, applyLoop }: HostContext): void {
  let last = { atMs: Number.NEGATIVE_INFINITY, reports: [] as readonly ConditionReport[] };
  conditions.addSource(() => {
    if (host.view().role !== 'leader') return [];
    const state = applyLoop.state.states[servicesSlot.name] as ServicesState;
    if (host.now() - last.atMs >= assessIntervalMs) {
      const { wallMs } = applyLoop.state.clock;
      const reports = [
        ...listServiceConditions(state, wallMs),
        ...listPortConditions(state, wallMs),
      ];
      last = { atMs: host.now(), reports };
    }
    return [...last.reports, ...listUpdateConditions(state)];
  });
}

/** A cause has no message of an instance, because callers that may not read services see it too. */
export function listServiceConditions(state: ServicesState, wallMs: number): ConditionReport[] {
  const units = runToEnd(assessUnits(state, wallMs));
  return Object.entries(problems).flatMap(([problem, { code, phrase }]) => {
    const affected = units.filter(unit => unit.state === problem);
    // A service that is down comes first.
    affected.sort((a, b) => Number(a.ready > 0) - Number(b.ready > 0));
    const { length: omitted } = affected.splice(namedServicesMax);
    const reports = affected.map(
      ({ deployment, service, ready, replicas }): ConditionReport => ({
        code,
        servers: [],
        severity: ready === 0 ? 'error' : 'warning',
        cause: `the service ${deployment}/${service} ${phrase} ${ready} of ${replicas} replicas healthy`,
      }),
    );
    const rest = { code, servers: [], cause: `${omitted} more services are ${problem}` };
    return omitted === 0 ? reports : [...reports, rest];
  });
}

/** Reports published ports on which no server listens, although their service runs. */
export function listPortConditions(
  { deployments, nodes, instances }: ServicesState,
  wallMs: number,
): ConditionReport[] {
  const standings = nodes
    .values()
    .flatMap(({ isLost, standing }) => (isLost ? [] : (standing ?? [])));
  const openPorts = new Set(standings.flatMap(({ listensOn }) => listensOn));
  const closed = [...deployments.entries()].flatMap(([deployment, { plan }]) =>
    plan.units
      .flatMap(({ unit }) => unit.publishes.map(port => ({ ...port, deployment, unit: unit.name })))
      .filter(({ port }) => !openPorts.has(port)),
  );
  if (closed.length === 0) return [];
  const isSettled = ({ state, changedAtMs }: Instance): boolean =>
    state === 'healthy' && wallMs - changedAtMs >= settleMs;
  const runningUnits = new Set(instances.values().filter(isSettled).map(unitKey));
  const causes = closed
    .filter(port => runningUnits.has(unitKey(port)))
    .map(
      ({ deployment, service, port }) =>
        `no server listens on port ${port} of the service ${deployment}/${service}; the port is in use, or workloads.allow does not allow its address`,
    );
  const omitted = causes.splice(namedServicesMax).length;
  if (omitted > 0) causes.push(`no server listens on ${omitted} more published ports`);
  return causes.map(cause => ({ code: 'serviceDegraded', servers: [], cause }));
}

/** Names no deployment, because `/readyz` is public. */
export function listUpdateConditions({ updates }: ServicesState): ConditionReport[] {
  const { length } = updates
    .values()
    .filter(({ units }) => units.some(({ state }) => state === 'paused'));
  const cause = `${length} ${length === 1 ? 'deployment has' : 'deployments have'} a paused update`;
  return length === 0 ? [] : [{ code: 'updatePaused', cause, servers: [] }];
}
