import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Effect, MessageBody, MonotonicMs, NodeId, RequestAnswer } from './types.ts';

/**
 * The current time and the collected output of one call to `step`.
 *
 * Envelopes are built at the end of the step, so that every message carries the final state and
 * follows the step's durable writes.
 */
export type Turn = {
  readonly now: MonotonicMs;
  readonly effects: Effect[];
  readonly outbox: { readonly to: NodeId; readonly body: MessageBody }[];
};

export const send = (turn: Turn, to: NodeId, body: MessageBody): void => {
  turn.outbox.push({ to, body });
};

export const answer = (turn: Turn, id: number, what: RequestAnswer): void => {
  turn.effects.push({ type: 'answered', id, answer: what });
};

export const tell = (turn: Turn, event: ClusterEvent): void => {
  turn.effects.push({ type: 'tell', event });
};
