import { count, fields, flag } from '../../common/codec/codecs.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import {
  changeFeed,
  derived,
  machine,
  noLeases,
  persisted,
  persistedMap,
  persistedUnlessZero,
  persistedValue,
} from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { accessOperations } from './access-operations.ts';
import { allowListCodec } from './allow-lists.ts';
import { deploymentOperations } from './deploy.ts';
import { imageOperations } from './images/operations.ts';
import { deploymentImagesCodec } from './images/pin.ts';
import { type Instance, instanceCodec } from './instance.ts';
import { servicesMemoryBytes } from './memory.ts';
import { nodeCodec, type ServiceNode } from './node.ts';
import { fireInstanceTimers, nodeOperations } from './node-operations.ts';
import { serviceQueries } from './queries.ts';
import {
  balanceCodec,
  type Decision,
  type Deployment,
  decisionCodec,
  defaultPolicy,
  deploymentCodec,
  earliestDueMs,
  initialBalance,
  leaderCodec,
  policyCodec,
  progressCodec,
  type ServicesState,
  servicesSlot,
  toSortableKey,
} from './state.ts';
import { serviceNameCodec } from './unit.ts';
import { updateCodec } from './updates/record.ts';
import { inventoryOperations } from './volumes/inventory-operations.ts';
import { dropMoves } from './volumes/moves.ts';
import { volumeOperations } from './volumes/operations.ts';
import { dropInventory } from './volumes/removal.ts';
import { getCopyKey, storedCopyCodec } from './volumes/stored-copy.ts';
import { getVolumeKey, moveCodec, volumeCodec } from './volumes/volume.ts';

function lastDecisionNumber(decisions: PersistentMap<Decision>): number {
  let lastNumber = 0;
  for (const [, { number }] of decisions.entries()) lastNumber = number;
  return lastNumber;
}

/** The orchestrator's state machine: deployments, instances, nodes and placement decisions. */
export const services = machine(servicesSlot, {
  code: 6,
  since: featureLevels.services,
  operations: {
    ...deploymentOperations,
    ...nodeOperations,
    ...volumeOperations,
    ...inventoryOperations,
    ...accessOperations,
    ...imageOperations,
  },
  conditions: {},
  queries: serviceQueries,
  timerRule: {
    nextMs: ({ nextDueMs }: ServicesState) => nextDueMs,
    fire: fireInstanceTimers,
  },
  leasesEnded: noLeases,
  parts: {
    deployments: persistedMap<Deployment>(deploymentCodec, ({ name }) => name),
    instances: persistedMap<Instance>(instanceCodec, ({ id }) => id),
    nodes: persistedMap<ServiceNode>(nodeCodec, ({ name }) => name),
    decisions: persistedMap<Decision>(decisionCodec, ({ number }) => toSortableKey(number)),
    decisionFloor: persistedUnlessZero,
    decided: derived(({ decisions, decisionFloor }: ServicesState) =>
      Math.max(decisionFloor, lastDecisionNumber(decisions)),
    ),
    leaders: persistedMap(leaderCodec, ({ term }) => toSortableKey(term)),
    policy: persistedValue(policyCodec, defaultPolicy),
    balance: persistedValue(balanceCodec, initialBalance),
    changes: persistedValue(count(), 0),
    // These sections are empty below feature level 7, so older servers can read the snapshot.
    tracksVolumes: persisted({
      row: flag,
      capture: (isEnabled: boolean) => (isEnabled ? [true] : []),
      restore: rows => rows.length > 0,
    }),
    volumes: persistedMap(volumeCodec, getVolumeKey),
    moves: persistedMap(moveCodec, ({ deployment }) => deployment),
    progress: persistedMap(progressCodec, ({ deployment }) => deployment),
    adopted: persistedMap(fields({ deployment: serviceNameCodec }), ({ deployment }) => deployment),
    // These sections are empty below feature level 11.
    updates: persistedMap(updateCodec, ({ deployment }) => deployment),
    storedCopies: persistedMap(storedCopyCodec, getCopyKey),
    allowLists: persistedMap(allowListCodec, ({ node }) => node),
    // This section is empty below feature level 14.
    images: persistedMap(deploymentImagesCodec, ({ deployment }) => deployment),
    nextDueMs: derived(({ instances }: ServicesState) =>
      earliestDueMs(Array.from(instances.entries(), ([, value]) => value)),
    ),
  },
  /** Watchers receive only a change counter, and then query the state they need. */
  changes: changeFeed({
    input: {},
    output: { changes: count() },
    permission: needs.readServices,
    cursor: ({ changes }: ServicesState) => changes,
    after: ({ changes }: ServicesState, { cursor }) => ({
      changes: changes > cursor ? [{ changes }] : [],
      through: changes,
    }),
  }),
  afterRestore: state => ({ ...state, ...dropInventory(dropMoves(state)) }),
  counters: {
    change: {
      last: ({ changes }: ServicesState) => changes,
      jump: (state: ServicesState, changes: number) => ({ ...state, changes }),
    },
    decision: {
      last: ({ decided }: ServicesState) => decided,
      jump: (state: ServicesState, floor: number) => ({
        ...state,
        decided: floor,
        decisionFloor: floor,
      }),
    },
  },
  countData: ({ deployments, volumes }) => ({
    deployments: deployments.size,
    volumes: volumes.size,
  }),
  memoryBytes: servicesMemoryBytes,
  metrics: ({ deployments, instances, nodes }) => ({
    deployments: deployments.size,
    instances: instances.size,
    nodes: nodes.size,
  }),
});
