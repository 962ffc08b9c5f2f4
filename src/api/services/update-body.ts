import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';

type Deployment = NonNullable<QueryResult<'services.get'>['found']>;
type UpdateStatus = QueryResult<'services.update'>['found'];
type UnitStatus = NonNullable<UpdateStatus>['units'][number];

/** The states of an update. A deployment has the first of them that any of its services has. */
export const updateStates = [
  ...(['rolling_back', 'rollback_paused', 'paused'] as const),
  ...(['rolled_back', 'updating', 'completed'] as const),
] as const;
type UpdateState = (typeof updateStates)[number];

const updateStateNames = { running: 'updating', completed: 'completed', paused: 'paused' } as const;
const rollbackStateNames = {
  running: 'rolling_back',
  completed: 'rolled_back',
  paused: 'rollback_paused',
} as const;

/** Lists the services that differ from those of the rollback target. */
export function listChangedServices({ plan, before }: Deployment): readonly string[] {
  const previousVersions = new Set(before?.units.map(({ version }) => version));
  const changed = plan.units.filter(({ version }) => before && !previousVersions.has(version));
  return changed.flatMap(({ unit }) => unit.services);
}

const getState = ({ kind, state }: UnitStatus): UpdateState =>
  (kind === 'rollback' ? rollbackStateNames : updateStateNames)[state];

/** A rollback without a failure was requested. It is over only once every service has finished. */
const getRank = (unit: UnitStatus): number =>
  getState(unit) === 'rolled_back' && unit.failure === undefined
    ? updateStates.indexOf('updating') + 0.5
    : updateStates.indexOf(getState(unit));

/**
 * Describes the last update. Null if the last change replaced no instances. `changedServices` is the
 * result of `listChangedServices`.
 */
export function toUpdateBody(status: UpdateStatus, changedServices: readonly string[] = []) {
  const ranked = status?.units.toSorted((a, b) => getRank(a) - getRank(b)) ?? [];
  const [worstUnit] = ranked;
  if (status === undefined || worstUnit === undefined) return null;
  const failure = ranked.find(unit => unit.failure !== undefined)?.failure;
  // A rollback that a failure has caused has no failed step of its own, unless it has failed too.
  const isAutomaticRollback = ranked.some(
    unit => unit.kind === 'rollback' && unit.failure !== undefined && unit.failed === 0,
  );
  return {
    kind: worstUnit.kind,
    state: getState(worstUnit),
    started_at: new Date(status.startedAtMs).toISOString(),
    failure:
      failure === undefined
        ? null
        : {
            service: failure.unit,
            instance: failure.instance,
            node: failure.node ?? null,
            message: decodeUtf8(failure.message),
          },
    kept: isAutomaticRollback ? changedServices : [],
    services: status.units.flatMap(unit => {
      const { replicas, passed: updated, failed } = unit;
      return unit.services.map(name => ({
        name,
        state: getState(unit),
        replicas,
        updated,
        failed,
      }));
    }),
  };
}

export type UpdateBody = NonNullable<ReturnType<typeof toUpdateBody>>;
