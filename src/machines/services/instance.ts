import { type ByteString, encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import {
  nodeNameCodec,
  resourcesCodec,
  serviceNameCodec,
  type Unit,
  unitsPerDeploymentMax,
} from './unit.ts';

export const messageMaxBytes = 4 * 1024;

/** Encodes an instance message, truncated to the size limit. */
export const encodeMessage = (message: string): ByteString =>
  encodeUtf8(truncateUtf8(message, messageMaxBytes));

/**
 * The states of a service instance. Snapshots store a state as its array index, so do not reorder
 * them.
 */
export const instanceStates = [
  /** The instance cannot be placed yet; its `message` gives the reason. */
  'pending',
  /** Assigned to a node whose agent has not reported on it yet. */
  'starting',
  /** Running, but not yet reported healthy. */
  'running',
  'healthy',
  'unhealthy',
  /** Did not become healthy in time. The agent must stop it, and it then counts as failed. */
  'overdue',
  /** Exited and waiting for a restart. */
  'failed',
  /** Exited and will not be restarted. */
  'stopped',
  /** Receives no new connections. Existing connections may finish. */
  'draining',
  /** The agent must stop the instance. */
  'stopping',
] as const;
export type InstanceState = (typeof instanceStates)[number];

/** A `host:port` address that is reachable from the node itself. */
export const localAddressCodec = text({ min: 1, max: 300 });
const udpSuffix = '/udp';
/** Marks a local address as that of a UDP port, in Compose's notation. */
export const formatUdpAddress = (address: string): string => `${address}${udpSuffix}`;
/** Returns the `host:port` of a UDP address, or undefined for a TCP address. */
export const parseUdpAddress = (address: string): string | undefined =>
  address.endsWith(udpSuffix) ? address.slice(0, -udpSuffix.length) : undefined;
/** The node-local address of a service's port while the instance runs. */
export const addressCodec = fields({
  service: serviceNameCodec,
  port: count({ min: 1, max: 65_535 }),
  address: localAddressCodec,
});
export const addressesMax = 1000;
export const addressesCodec = list(addressCodec, { max: addressesMax });

export const instanceCodec = fields({
  /** A generated name such as `brave-otter-3`. */
  id: serviceNameCodec,
  deployment: serviceNameCodec,
  unit: serviceNameCodec,
  /** Zero-based index among the replicas of the instance's services. */
  replica: count(),
  /** The version of the specification that the instance runs. */
  version: count(),
  /** The services that the instance runs. A later deployment may group them differently. */
  services: list(serviceNameCodec, { max: unitsPerDeploymentMax }),
  state: enumeration(...instanceStates),
  /** Undefined while the instance is not assigned to a node. */
  node: optional(nodeNameCodec),
  /** Fencing token that increases with every start. Reports with an older epoch are ignored. */
  epoch: count(),
  needs: resourcesCodec,
  /** The preferred node for placement. */
  prefers: optional(nodeNameCodec),
  /**
   * Time on the replicated clock at which the instance's current state times out, or at which a
   * failed replacement may be retried. 0 if no timer is set.
   */
  dueAtMs: count(),
  /** ID of the instance being replaced, until that instance is removed. */
  replaces: optional(serviceNameCodec),
  /**
   * The node of the replaced instance, if that instance is stopped before this one starts.
   * `message` gives the reason for the replacement. For a placed instance, see `recordDeliberateMove`.
   */
  comesFrom: optional(nodeNameCodec),
  /** Consecutive failures of this instance or of its attempted replacements. */
  failures: count(),
  /** Number of times the instance has been assigned to a node. */
  starts: count(),
  addresses: addressesCodec,
  /** Explains why the instance is pending, has exited, or could not be replaced. */
  message: byteString({ max: messageMaxBytes }),
  /** Wall-clock time of the last state change. */
  changedAtMs: count(),
});
export type Instance = ValueOf<typeof instanceCodec>;

/** Whether the instance is shutting down, regardless of what happens to its successor. */
export const isTerminating = ({ state }: Pick<Instance, 'state'>): boolean =>
  state === 'draining' || state === 'stopping';

const idleStates: readonly InstanceState[] = ['pending', 'failed', 'stopped'];
/** Whether the instance may be running on its node, so that restarting it elsewhere is unsafe. */
export const mayBeRunning = ({ state }: Pick<Instance, 'state'>): boolean =>
  !idleStates.includes(state);

const stableAfterMs = 60_000;
/** Whether the instance has been healthy for so long that its earlier failures no longer count. */
export const isStable = ({ state, changedAtMs }: Instance, wallMs: number): boolean =>
  state === 'healthy' && wallMs - changedAtMs >= stableAfterMs;

/** Whether the instance runs exactly the unit's services, in any version. */
export const hasSameServices = ({ services }: Pick<Instance, 'services'>, unit: Unit): boolean =>
  services.length === unit.services.length &&
  services.every(service => unit.services.includes(service));
