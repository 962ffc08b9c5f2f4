import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  list,
  optional,
  text,
  word,
} from '../../common/codec/codecs.ts';
import { needsShape, nodeName, serviceName, type Unit, unitsMax } from './unit.ts';

export const messageMaxBytes = 4 * 1024;

/** In snapshots by place. */
export const instanceStates = [
  /** No node can take it; it says why. */
  'pending',
  /** A node has it, and nobody has heard more. */
  'starting',
  /** It runs, and is not known to be well. */
  'running',
  'healthy',
  'unhealthy',
  /** It was not well in time: its node is to end it, and then it has failed. */
  'overdue',
  /** It has ended, and waits for its next start. */
  'failed',
  /** It has ended, and is not started again. */
  'stopped',
  /** Another one has its place; who is connected to it may go on for a while. */
  'draining',
  /** Its node is to end it. */
  'stopping',
] as const;
export type InstanceState = (typeof instanceStates)[number];

/** `host:port`, as programs on the node itself reach it. */
export const placeOnNode = text({ min: 1, max: 300 });
/** Where a port of a service is to be reached, as long as the instance runs. */
export const addressShape = fields({
  service: serviceName,
  port: count({ min: 1, max: 65_535 }),
  address: placeOnNode,
});
export const addressesMax = 1000;
export const addresses = list(addressShape, { max: addressesMax });

export const instanceShape = fields({
  /** Two words and a number, for people. */
  id: serviceName,
  deployment: serviceName,
  unit: serviceName,
  /** Which of its replicas it is, from 0 on. */
  replica: count(),
  /** The version of its unit that it runs. */
  version: count(),
  /** What it runs: a service may come into another unit. */
  services: list(serviceName, { max: unitsMax }),
  state: word(...instanceStates),
  /** Undefined while no node has it. */
  node: optional(nodeName),
  /** Grows with every start in the cluster: what comes with an older one counts no more. */
  epoch: count(),
  needs: needsShape,
  /** Where it shall run, if it can. */
  prefers: optional(nodeName),
  /** Log time at which its state ends, or its successor may be tried again; 0: neither. */
  dueAtMs: count(),
  /** The instance whose place it takes, until that one is gone. */
  replaces: optional(serviceName),
  /** Where the one ran whose place it takes, when that had to end first; the message says why. */
  comesFrom: optional(nodeName),
  /** In a row: its own, or those of successors that never took its place. */
  failures: count(),
  /** How often it was given to a node. */
  starts: count(),
  addresses,
  /** Why it waits, has ended, or goes on as it was. For people. */
  message: byteString({ max: messageMaxBytes }),
  /** Wall time, for people. */
  changedAtMs: count(),
});
export type Instance = ValueOf<typeof instanceShape>;

/** It is on its way out, whatever its successor does. */
export const isLeaving = ({ state }: Pick<Instance, 'state'>): boolean =>
  state === 'draining' || state === 'stopping';

const idleStates: readonly InstanceState[] = ['pending', 'failed', 'stopped'];
/** Its node has it, or may have it: no other may run in its place. */
export const mayRun = ({ state }: Pick<Instance, 'state'>): boolean => !idleStates.includes(state);

/** Whether it runs what a unit runs now, in whatever version. */
export const isKin = ({ services }: Pick<Instance, 'services'>, unit: Unit): boolean =>
  services.length === unit.services.length &&
  services.every(service => unit.services.includes(service));
