import {
  type Codec,
  decode,
  encode,
  requireEncodable,
  type ValueOf,
  type ValuesOf,
} from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { portMax } from '../../common/network.ts';
import { dayMs } from '../../common/units.ts';

export const nameMaxBytes = 100;
export const serviceNameCodec = text({ min: 1, max: nameMaxBytes });
export const nodeNameCodec = serviceNameCodec;
export const replicasMax = 1000;
export const unitsPerDeploymentMax = 200;
export const driverConfigMaxBytes = 1024 * 1024;
/** The limit of `content` below `featureLevels.volumes`. */
export const smallDriverConfigMaxBytes = 64 * 1024;
/** Limit on the `content` of all units of a deployment, if any is above the small limit. */
export const deploymentMaxBytes = 3 * 1024 * 1024;
export const constraintsMax = 50;

/** A label that a node must or must not have. `node.id` and `node.name` match the node's name. */
export const constraintCodec = fields({
  label: serviceNameCodec,
  value: serviceNameCodec,
  isEqual: flag,
});
export type Constraint = ValueOf<typeof constraintCodec>;

/** CPU (in thousandths of a core) and memory to reserve. 0 means no reservation. */
export const resourcesCodec = fields({ cpuMille: count(), memoryMib: count() });

const publishedPortFields = {
  /** The address that the servers bind to. */
  host: serviceNameCodec,
  port: count({ min: 1, max: 65_535 }),
  service: serviceNameCodec,
  /** The service's own port. */
  target: count({ min: 1, max: 65_535 }),
};
/** A port that every server listens on and proxies to the service's instances. */
export type PublishedPort = ValuesOf<typeof publishedPortFields> & {
  /** Absent for TCP. UDP needs feature level 7. */
  readonly protocol?: 'udp' | undefined;
};
const storedPortCodec = fields({
  ...publishedPortFields,
  port: count({ min: 1, max: 2 * portMax }),
});
/** Stores a UDP port as its number plus 65,535, so that TCP ports keep their encoding. */
export const publishedPortCodec: Codec<PublishedPort> = {
  layout: {
    type: 'object',
    fields: { ...publishedPortFields, protocol: optional(enumeration('udp')) },
  },
  write: (writer, value) => {
    const { port, protocol } = value;
    requireEncodable(port >= 1 && port <= portMax, 'integer out of range');
    storedPortCodec.write(writer, protocol === 'udp' ? { ...value, port: port + portMax } : value);
  },
  read: reader => {
    const value = storedPortCodec.read(reader);
    return value.port > portMax ? { ...value, port: value.port - portMax, protocol: 'udp' } : value;
  },
  copy: value => decode(publishedPortCodec, encode(publishedPortCodec, value)),
};

/** One or more services that are always scheduled together on one node, like a Kubernetes pod. */
export const unitCodec = fields({
  /** The unit's name, unique within the deployment. */
  name: serviceNameCodec,
  /** The names of the services in the unit. */
  services: list(serviceNameCodec, { max: unitsPerDeploymentMax }),
  /** The driver that runs the unit, such as `process`. */
  driver: serviceNameCodec,
  /** Driver-specific configuration, opaque to the state machine. */
  content: byteString({ max: driverConfigMaxBytes }),
  replicas: count({ max: replicasMax }),
  publishes: list(publishedPortCodec, { max: 1000 }),
  needs: resourcesCodec,
  constraints: list(constraintCodec, { max: constraintsMax }),
  /** The restart policy for an instance that exits. */
  restart: enumeration('always', 'onFailure', 'never'),
  /** Replacement order: wait for the new instance to be healthy, or stop the old one first. */
  order: enumeration('startFirst', 'stopFirst'),
  /** An instance fails unless it becomes healthy within this time. */
  startMaxMs: count({ min: 1, max: dayMs }),
  /** How long existing connections may continue on a replaced instance. */
  drainMs: count({ max: dayMs }),
  /** Disables fencing: the instance keeps running on a partitioned node, so it may run twice. */
  mayOverlap: flag,
});
export type Unit = ValueOf<typeof unitCodec>;

/** Time allowed for all servers to update their routes for a published port. */
const routePropagationMs = 1000;
/** Returns how long an instance keeps running after it stops receiving new connections. */
export const getDrainMs = ({ drainMs, publishes }: Unit): number =>
  publishes.length === 0 ? drainMs : Math.max(drainMs, routePropagationMs);
