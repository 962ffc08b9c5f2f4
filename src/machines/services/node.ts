import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, optional, text } from '../../common/codec/codecs.ts';
import { levelMax } from '../../common/types.ts';
import { needsShape, nodeName, serviceName } from './unit.ts';

/** All deployments together publish so many ports. */
export const publishedMax = 500;

/** Where the agent of a node is reached by the others, and the word that opens to them. */
export const doorShape = fields({
  address: text({ min: 1, max: 300 }),
  token: text({ min: 1, max: 100 }),
});
export type NodeDoor = ValueOf<typeof doorShape>;

/** What a server says of itself, in its gossip. */
export const standingShape = fields({
  /** Its load, from 1 to 10. */
  level: count({ min: 1, max: levelMax }),
  /** Of all that it has. */
  cpuMille: count({ max: 1000 }),
  memoryMille: count({ max: 1000 }),
  /** All that it has: processors and memory. */
  capacity: needsShape,
  /** The load shows the instances up to this epoch; those behind it were placed a moment ago. */
  shownEpoch: count(),
  /** What its agent can run; nothing when there is none. */
  drivers: list(serviceName, { max: 10 }),
  /** Of each driver that it shall have: the version, or why it can run nothing. For people. */
  driverNotes: list(fields({ driver: serviceName, note: text({ max: 100 }) }), { max: 10 }),
  labels: list(fields({ label: serviceName, value: serviceName }), { max: 50 }),
  door: optional(doorShape),
  /** The published ports on which it listens: another server of its machine may have the others. */
  listensOn: list(count({ min: 1, max: 65_535 }), { max: publishedMax }),
});
export type NodeStanding = ValueOf<typeof standingShape>;

/** A server as a place for services. */
export const nodeShape = fields({
  name: nodeName,
  /** The newest of its facts that the log has seen: while they grow, it hears a leader. */
  incarnation: count(),
  sequence: count(),
  /** Log time at which the log saw it. */
  renewedAtMs: count(),
  /** The same as wall time, for people. */
  heardAtMs: count(),
  /** With which number of the log its agent has begun. */
  agentEpoch: count(),
  /** Nothing new was heard of it for too long: nothing runs there any more. */
  isLost: flag,
  /** Undefined: it runs no services. */
  standing: optional(standingShape),
  /** Whether it takes new instances, and keeps those that it has. */
  isCordoned: flag,
  isDraining: flag,
});
export type ServiceNode = ValueOf<typeof nodeShape>;

export const newNode = (name: string): ServiceNode => ({
  name,
  incarnation: 0,
  sequence: 0,
  renewedAtMs: 0,
  heardAtMs: 0,
  agentEpoch: 0,
  isLost: false,
  standing: undefined,
  isCordoned: false,
  isDraining: false,
});
