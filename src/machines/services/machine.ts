import { count } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { changesOf, derived, kept, keptAsOne, machine, noLeases } from '../contract/machine.ts';
import { deploying } from './deploy.ts';
import { type Instance, instanceShape } from './instance.ts';
import { servicesMemoryBytes } from './memory.ts';
import { nodeShape, type ServiceNode } from './node.ts';
import { endDue, tending } from './node-operations.ts';
import { reading } from './queries.ts';
import {
  balanceShape,
  type Decision,
  type Deployment,
  decisionShape,
  deploymentShape,
  even,
  firstDue,
  leaderShape,
  numberKey,
  policyShape,
  type ServicesState,
  servicesSlot,
  usualPolicy,
} from './state.ts';

const valuesOf = <Value extends object>(map: PersistentMap<Value>): Iterable<Value> => ({
  *[Symbol.iterator]() {
    for (const [, value] of map.entries()) yield value;
  },
});

function lastOf(decisions: PersistentMap<Decision>): number {
  let last = 0;
  for (const { number } of valuesOf(decisions)) last = number;
  return last;
}

/** Declares a snapshot section for a sorted map whose keys can be derived from its values. */
const mapOf = <Value extends object>(
  row: Parameters<typeof kept<PersistentMap<Value>, Value>>[0]['row'],
  keyOf: (value: Value) => string,
) =>
  kept<PersistentMap<Value>, Value>({
    row,
    capture: valuesOf,
    restore: rows => PersistentMap.fromSorted(rows.map(one => [keyOf(one), one] as const)),
  });

/** The orchestrator's state machine: deployments, instances, nodes and placement decisions. */
export const services = machine(servicesSlot, {
  code: 6,
  since: 3,
  operations: { ...deploying, ...tending },
  conditions: {},
  queries: reading,
  due: {
    nextMs: ({ nextDueMs }: ServicesState) => nextDueMs,
    end: endDue,
  },
  leaseEnded: noLeases,
  parts: {
    deployments: mapOf<Deployment>(deploymentShape, ({ name }) => name),
    instances: mapOf<Instance>(instanceShape, ({ id }) => id),
    nodes: mapOf<ServiceNode>(nodeShape, ({ name }) => name),
    decisions: mapOf<Decision>(decisionShape, ({ number }) => numberKey(number)),
    decided: derived(({ decisions }: ServicesState) => lastOf(decisions)),
    leaders: mapOf(leaderShape, ({ term }) => numberKey(term)),
    policy: keptAsOne(policyShape, usualPolicy),
    balance: keptAsOne(balanceShape, even),
    changes: keptAsOne(count(), 0),
    nextDueMs: derived(({ instances }: ServicesState) =>
      firstDue(Array.from(instances.entries(), ([, one]) => one)),
    ),
  },
  /** The feed carries only a change counter. Watchers then query the state they need. */
  changes: changesOf({
    takes: {},
    gives: { changes: count() },
    place: ({ changes }: ServicesState) => changes,
    after: ({ changes }: ServicesState, { place }) => ({
      changes: changes > place ? [{ changes }] : [],
      through: changes,
    }),
  }),
  raised: state => state,
  memoryBytes: servicesMemoryBytes,
  figures: ({ deployments, instances, nodes }) => ({
    deployments: deployments.size,
    instances: instances.size,
    nodes: nodes.size,
  }),
});
