import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, flag, list, text, word } from '../../common/codec/codecs.ts';

export const nameMaxBytes = 100;
export const serviceName = text({ min: 1, max: nameMaxBytes });
export const nodeName = serviceName;
export const replicasMax = 1000;
export const unitsMax = 200;
export const contentMaxBytes = 64 * 1024;
export const constraintsMax = 50;
const dayMs = 24 * 60 * 60 * 1000;

/** A label that a node must have, or must not have; `node.id` and `node.name` are its name. */
export const constraintShape = fields({ label: serviceName, value: serviceName, isEqual: flag });
export type Constraint = ValueOf<typeof constraintShape>;

/** What an instance takes of its node; 0: nothing that anybody counts. */
export const needsShape = fields({ cpuMille: count(), memoryMib: count() });
export type Needs = ValueOf<typeof needsShape>;

/** A port under which people reach a service, wherever it runs: every server passes it on. */
export const publishedShape = fields({
  /** Where servers listen: an address of the machine. */
  host: serviceName,
  port: count({ min: 1, max: 65_535 }),
  service: serviceName,
  /** The service's own port. */
  target: count({ min: 1, max: 65_535 }),
});
export type Published = ValueOf<typeof publishedShape>;

/** One or more services that run on one node, and go together wherever they go. */
export const unitShape = fields({
  /** Within its deployment. */
  name: serviceName,
  /** The services in it, as their people call them. */
  services: list(serviceName, { max: unitsMax }),
  /** What runs it: `process`, say. */
  driver: serviceName,
  /** What the driver is given. Nobody else reads it. */
  content: byteString({ max: contentMaxBytes }),
  replicas: count({ max: replicasMax }),
  publishes: list(publishedShape, { max: 1000 }),
  needs: needsShape,
  constraints: list(constraintShape, { max: constraintsMax }),
  /** What becomes of an instance that has ended. */
  restart: word('always', 'onFailure', 'never'),
  /** Whether a successor is well before the old one goes, or there are never two of them. */
  order: word('startFirst', 'stopFirst'),
  /** It is well within so long, or has failed. */
  startMaxMs: count({ min: 1, max: dayMs }),
  /** What is connected to the old one may go on for so long. */
  drainMs: count({ max: dayMs }),
  /** Rather two than none: it runs on where nobody is heard, while another one has its place. */
  mayOverlap: flag,
});
export type Unit = ValueOf<typeof unitShape>;

/** Until all servers have heard that connections to a published port go elsewhere now. */
const switchMs = 1000;
/** For how long an instance goes on when it gets no new connections. */
export const drainMsOf = ({ drainMs, publishes }: Unit): number =>
  publishes.length === 0 ? drainMs : Math.max(drainMs, switchMs);
