import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { Effect, MessageBody, MonotonicMs, NodeId, RequestResult } from './types.ts';

/**
 * The current time and the collected output of one call to `step`, which handles one event.
 *
 * Envelopes are built at the end of the step, so that every message carries the final state and
 * follows the step's durable writes.
 */
export type StepContext = {
  readonly now: MonotonicMs;
  readonly effects: Effect[];
  readonly outbox: { readonly to: NodeId; readonly body: MessageBody }[];
};

export const send = (step: StepContext, to: NodeId, body: MessageBody): void => {
  step.outbox.push({ to, body });
};

export const respond = (step: StepContext, id: number, result: RequestResult): void => {
  step.effects.push({ type: 'answered', id, result });
};

export const emit = (step: StepContext, event: ClusterEvent): void => {
  step.effects.push({ type: 'tell', event });
};
