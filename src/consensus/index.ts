/*
 * Public API of the consensus core: create a replica, call `step` on every event and deadline, and
 * read its state through `view`. Other modules may also import types, the invariants and the pure
 * helpers for positions, quorums, cluster identity and incarnations. An architecture test enforces
 * this.
 *
 * Comments in this module cite the numbered safety rules and invariants (I1, I2, ...) of
 * docs/internals/protocol.md.
 */

export { createReplica, emptyMetadata, type ReplicaOptions } from './create-replica.ts';
export { differOnlyInProgress } from './gossip/fact-equality.ts';
export { isRequest } from './state/messages.ts';
export { step } from './step.ts';
export { nextDeadline } from './tick.ts';
export { type View, view } from './view.ts';
