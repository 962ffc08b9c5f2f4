import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { levelMax } from '../../common/types.ts';
import type { Slot } from '../contract/draft.ts';
import type { Instance } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { scores, weight, weightsShape } from './placement.ts';
import { nodeName, serviceName, unitShape, unitsMax } from './unit.ts';

const dayMs = 24 * 60 * 60 * 1000;
export const sourceMaxBytes = 1024 * 1024;
export const whyMaxBytes = 500;

/** What somebody wants to run, and how they have said it. */
export const planShape = fields({
  units: list(
    // Its version grows when it is to run anew.
    fields({ version: count(), unit: unitShape }),
    { max: unitsMax },
  ),
  source: byteString({ max: sourceMaxBytes }),
});
export type Plan = ValueOf<typeof planShape>;

export const deploymentShape = fields({
  name: serviceName,
  plan: planShape,
  /** What it was before, to go back to. */
  before: optional(planShape),
  /** Who has asked for it. */
  by: text({ max: 100 }),
  /** Wall time, for people. */
  changedAtMs: count(),
});
export type Deployment = ValueOf<typeof deploymentShape>;

/** Something that was decided, with what it rests on. */
export const decisionShape = fields({
  number: count(),
  /** Wall time, for people. */
  atMs: count(),
  /** Of the entry; `leaders` knows who led it. */
  term: count(),
  deployment: serviceName,
  unit: serviceName,
  driver: serviceName,
  instance: serviceName,
  from: optional(nodeName),
  /** Undefined: there was nowhere to go. */
  to: optional(nodeName),
  why: text({ max: whyMaxBytes }),
  scores,
});
export type Decision = ValueOf<typeof decisionShape>;

const levels = count({ max: levelMax });
const longMs = count({ max: dayMs });
/** When services move because one node is loaded and another one is not. */
const balancingShape = fields({
  /** So many levels apart are too many; 0: nothing moves for that. */
  levels,
  /** They must be so for this long. */
  afterMs: longMs,
  /** After a move, nothing moves for this long: loads show late what has moved. */
  quietMs: longMs,
});

/** Log times. */
export const balanceShape = fields({
  unevenSinceMs: optional(count()),
  last: optional(fields({ from: nodeName, to: nodeName, atMs: count() })),
});
export type Balance = ValueOf<typeof balanceShape>;

const spanMs = count({ min: 100, max: dayMs });

/** Who led a term, as the leader itself has told the log. */
export const leaderShape = fields({ term: count(), node: nodeName });
type TermLeader = ValueOf<typeof leaderShape>;

export const policyShape = fields({
  /** A node whose fact is older ends what it runs; */
  fenceMs: spanMs,
  /** and nothing takes its place before it was silent for so long. */
  graceMs: spanMs,
  /** Log time until which nodes may run services for as long as they might before a change. */
  settlesAtMs: count(),
  weights: weightsShape,
  balancing: balancingShape,
});
export type Policy = ValueOf<typeof policyShape>;
/** What is to be another one; the rest stays. */
export const policyChangeShape = fields({
  fenceMs: optional(spanMs),
  graceMs: optional(spanMs),
  weights: fields({
    level: optional(weight),
    recent: optional(weight),
    same: optional(weight),
  }),
  balancing: fields({
    levels: optional(levels),
    afterMs: optional(longMs),
    quietMs: optional(longMs),
  }),
});
type PolicyChange = ValueOf<typeof policyChangeShape>;
/** Nothing is to be another one. */
export const noPolicyChange: PolicyChange = {
  ...{ fenceMs: undefined, graceMs: undefined },
  weights: { level: undefined, recent: undefined, same: undefined },
  balancing: { levels: undefined, afterMs: undefined, quietMs: undefined },
};

export const usualPolicy: Policy = {
  // Long enough for an election, and for a server to be started again.
  fenceMs: 5000,
  graceMs: 8000,
  settlesAtMs: 0,
  weights: { level: 10, recent: 10, same: 25 },
  balancing: { levels: 3, afterMs: 10_000, quietMs: 60_000 },
};

export const even: Balance = { unevenSinceMs: undefined, last: undefined };

export type ServicesState = {
  readonly deployments: PersistentMap<Deployment>;
  /** By their ids. */
  readonly instances: PersistentMap<Instance>;
  readonly nodes: PersistentMap<ServiceNode>;
  /** The newest, by `numberKey`. */
  readonly decisions: PersistentMap<Decision>;
  /** How many there have been. */
  readonly decided: number;
  /** Of the newest terms, by `numberKey`. */
  readonly leaders: PersistentMap<TermLeader>;
  readonly policy: Policy;
  readonly balance: Balance;
  /** Counts the changes of instances, for those who wait for one. */
  readonly changes: number;
  /** Log time at which something happens by itself. */
  readonly nextDueMs: number | undefined;
};

export const servicesSlot: Slot<ServicesState, 'services'> = {
  name: 'services',
  create: () => ({
    deployments: PersistentMap.empty(),
    instances: PersistentMap.empty(),
    nodes: PersistentMap.empty(),
    decisions: PersistentMap.empty(),
    decided: 0,
    leaders: PersistentMap.empty(),
    policy: usualPolicy,
    balance: even,
    changes: 0,
    nextDueMs: undefined,
  }),
};

export const decisionsKept = 10_000;
export const leadersKept = 1000;
/** Text that sorts as the numbers do. */
export const numberKey = (number: number): string => number.toString(16).padStart(14, '0');

/** When the first of them is due. */
export function firstDue(instances: readonly Instance[]): number | undefined {
  let firstMs = Number.POSITIVE_INFINITY;
  for (const { dueAtMs } of instances) {
    if (dueAtMs > 0) firstMs = Math.min(firstMs, dueAtMs);
  }
  return firstMs === Number.POSITIVE_INFINITY ? undefined : firstMs;
}
