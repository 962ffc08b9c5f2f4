import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { loadLevelMax } from '../../common/types.ts';
import { dayMs } from '../../common/units.ts';
import type { Slot } from '../contract/draft.ts';
import type { PublishedAllowList } from './allow-lists.ts';
import type { DeploymentImages } from './images/pin.ts';
import type { Instance } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { scores, weightCodec, weightsCodec } from './scheduling/placement.ts';
import { nodeNameCodec, serviceNameCodec, unitCodec, unitsPerDeploymentMax } from './unit.ts';
import type { Update } from './updates/record.ts';
import { createVolumeState, type VolumeState } from './volumes/volume-table.ts';

export const sourceMaxBytes = 1024 * 1024;
export const reasonMaxBytes = 500;

/** A deployment's desired units (groups of co-located services), and their source file. */
export const planCodec = fields({
  units: list(
    // Changing `version` replaces the running instances.
    fields({ version: count(), unit: unitCodec }),
    { max: unitsPerDeploymentMax },
  ),
  source: byteString({ max: sourceMaxBytes }),
});
export type Plan = ValueOf<typeof planCodec>;
export type PlannedUnit = Plan['units'][number];

export const deploymentCodec = fields({
  name: serviceNameCodec,
  plan: planCodec,
  /** The previous plan, for rollback. */
  before: optional(planCodec),
  /** The requester of the last change. */
  by: text({ max: 100 }),
  /** Wall-clock time of the last change. */
  changedAtMs: count(),
});
export type Deployment = ValueOf<typeof deploymentCodec>;

/** A placement decision and the node scores behind it. */
export const decisionCodec = fields({
  number: count(),
  /** Wall-clock time of the decision. */
  atMs: count(),
  /** Term of the log entry. `leaders` maps it to the leader's name. */
  term: count(),
  deployment: serviceNameCodec,
  unit: serviceNameCodec,
  driver: serviceNameCodec,
  instance: serviceNameCodec,
  from: optional(nodeNameCodec),
  /** The chosen node, or undefined if none was eligible. */
  to: optional(nodeNameCodec),
  why: text({ max: reasonMaxBytes }),
  scores,
});
export type Decision = ValueOf<typeof decisionCodec>;

const loadGapCodec = count({ max: loadLevelMax });
const delayCodec = count({ max: dayMs });
/** Settings for automatic load rebalancing. */
const balancingCodec = fields({
  /** The difference in load levels that triggers a move. 0 disables rebalancing. */
  levels: loadGapCodec,
  /** How long the imbalance must persist before a move. */
  afterMs: delayCodec,
  /** Cooldown after a move, because reported loads take time to reflect it. */
  quietMs: delayCodec,
});

/** When the current load imbalance began and the last rebalancing move, on the replicated clock. */
export const balanceCodec = fields({
  /** When the current load imbalance began. */
  unevenSinceMs: optional(count()),
  /** The most recent rebalancing move. */
  last: optional(fields({ from: nodeNameCodec, to: nodeNameCodec, atMs: count() })),
});
export type Balance = ValueOf<typeof balanceCodec>;

const timeoutCodec = count({ min: 100, max: dayMs });

/** The leader of a term, as recorded by that leader. */
export const leaderCodec = fields({ term: count(), node: nodeNameCodec });
type TermLeader = ValueOf<typeof leaderCodec>;

export const policyCodec = fields({
  /**
   * A node stops its instances once its latest gossip update recorded in the log is older than
   * this.
   */
  fenceMs: timeoutCodec,
  /** A node's instances are rescheduled only after it has been silent for this long. */
  graceMs: timeoutCodec,
  /**
   * After `graceMs` is reduced: the time on the replicated clock until which a node may still be
   * using the previous, longer timeouts.
   */
  settlesAtMs: count(),
  weights: weightsCodec,
  balancing: balancingCodec,
});
export type Policy = ValueOf<typeof policyCodec>;
/** A partial policy update. Omitted fields keep their values. */
export const policyChangeCodec = fields({
  fenceMs: optional(timeoutCodec),
  graceMs: optional(timeoutCodec),
  weights: fields({
    level: optional(weightCodec),
    recent: optional(weightCodec),
    same: optional(weightCodec),
  }),
  balancing: fields({
    levels: optional(loadGapCodec),
    afterMs: optional(delayCodec),
    quietMs: optional(delayCodec),
  }),
});
type PolicyChange = ValueOf<typeof policyChangeCodec>;
/** A policy update that changes nothing. */
export const noPolicyChange: PolicyChange = {
  fenceMs: undefined,
  graceMs: undefined,
  weights: { level: undefined, recent: undefined, same: undefined },
  balancing: { levels: undefined, afterMs: undefined, quietMs: undefined },
};

export const defaultPolicy: Policy = {
  // Long enough to outlast an election or a server restart.
  fenceMs: 5000,
  graceMs: 8000,
  settlesAtMs: 0,
  weights: { level: 10, recent: 10, same: 25 },
  balancing: { levels: 3, afterMs: 10_000, quietMs: 60_000 },
};

export const initialBalance: Balance = { unevenSinceMs: undefined, last: undefined };

const unitProgressCodec = fields({
  /** The unit's version, which is unique among all units. */
  version: count(),
  hasStarted: flag,
  /** Whether an instance failed and will not be restarted. */
  hasFailed: flag,
});
export type UnitProgress = ValueOf<typeof unitProgressCodec>;

/** What a deployment's units have reached, for the units that depend on them. */
export const progressCodec = fields({
  deployment: serviceNameCodec,
  units: list(unitProgressCodec),
});
export type DeploymentProgress = ValueOf<typeof progressCodec>;

export type ServicesState = VolumeState & {
  readonly progress: PersistentMap<DeploymentProgress>;
  readonly deployments: PersistentMap<Deployment>;
  /** The last update of each deployment. */
  readonly updates: PersistentMap<Update>;
  /** Instances by ID. */
  readonly instances: PersistentMap<Instance>;
  readonly nodes: PersistentMap<ServiceNode>;
  /** The allow list of each node, from feature level 11 on. */
  readonly allowLists: PersistentMap<PublishedAllowList>;
  /** The pinned images of each deployment, from feature level 14 on. */
  readonly images: PersistentMap<DeploymentImages>;
  /** Recent placement decisions, keyed by `toSortableKey`. */
  readonly decisions: PersistentMap<Decision>;
  /** The next decision's number follows this one. */
  readonly decided: number;
  /** The value that the last restore gave `decided`, or 0. */
  readonly decisionFloor: number;
  /** The leaders of recent terms, keyed by `toSortableKey`. */
  readonly leaders: PersistentMap<TermLeader>;
  readonly policy: Policy;
  readonly balance: Balance;
  /** Counts instance changes. Watchers use it as their cursor. */
  readonly changes: number;
  /** Time on the replicated clock at which the earliest instance timer is due. */
  readonly nextDueMs: number | undefined;
};

export const servicesSlot: Slot<ServicesState, 'services'> = {
  name: 'services',
  create: () => ({
    ...createVolumeState(),
    progress: PersistentMap.empty(),
    deployments: PersistentMap.empty(),
    updates: PersistentMap.empty(),
    instances: PersistentMap.empty(),
    nodes: PersistentMap.empty(),
    allowLists: PersistentMap.empty(),
    images: PersistentMap.empty(),
    decisions: PersistentMap.empty(),
    decided: 0,
    decisionFloor: 0,
    leaders: PersistentMap.empty(),
    policy: defaultPolicy,
    balance: initialBalance,
    changes: 0,
    nextDueMs: undefined,
  }),
};

export const decisionHistoryMax = 10_000;
export const leaderHistoryMax = 1000;
/** Encodes a number as a string that sorts in numeric order. */
export const toSortableKey = (number: number): string => number.toString(16).padStart(14, '0');

/** Returns when the earliest instance timer is due on the replicated clock, if there is one. */
export function earliestDueMs(instances: readonly Instance[]): number | undefined {
  let earliestMs = Number.POSITIVE_INFINITY;
  for (const { dueAtMs } of instances) {
    if (dueAtMs > 0) earliestMs = Math.min(earliestMs, dueAtMs);
  }
  return earliestMs === Number.POSITIVE_INFINITY ? undefined : earliestMs;
}
