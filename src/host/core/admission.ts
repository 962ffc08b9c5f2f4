import type { Command } from '../../machines/runtime/command.ts';
import { earlierUse, isFull, windowMs } from '../../machines/runtime/idempotency-keys.ts';
import { levelOf } from '../../machines/runtime/transaction.ts';
import type { HostContext } from './host-context.ts';
import { logTimeNow } from './log-time.ts';
import { upgradeSentence } from './upgrading.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/**
 * Transactions that are rejected before they reach the log. The other transactions of the same
 * request may be sent again.
 */
export type NotAdmitted = {
  /** `raising` is transient: the feature level is about to be raised. */
  readonly reason: 'level' | 'raising' | 'idempotencyFull';
  /** Human-readable explanation. */
  readonly detail: string;
  /** Indexes of the rejected transactions among all transactions of the request. */
  readonly places: readonly number[];
};

/**
 * Admission control on the leader: finds the transactions that would be rejected when applied, so
 * that they do not fill the log. Returns undefined if all are admitted.
 */
export function notAdmitted(
  context: Context,
  commands: readonly Extract<Command, { type: 'transact' }>[],
): NotAdmitted | undefined {
  if (context.host.view().role !== 'leader') return undefined;
  const items = commands.flatMap(({ items }) => items);
  const detail = upgradeSentence(context);
  if (detail !== undefined) return { reason: 'level', detail, places: [...items.keys()] };
  return beyondLevel(context, items) ?? withoutRoom(context, items);
}

type Items = Extract<Command, { type: 'transact' }>['items'];

const placesOf = (items: Items, isMeant: (item: Items[number]) => boolean): number[] =>
  items.map((item, place) => (isMeant(item) ? place : -1)).filter(place => place >= 0);

/** Rejects commands above the cluster's feature level: older servers would halt on them. */
function beyondLevel({ applyLoop, host }: Context, items: Items): NotAdmitted | undefined {
  const { level } = applyLoop.state;
  const places = placesOf(items, ({ transaction }) => levelOf(transaction) > level);
  if (places.length === 0) return undefined;
  const old = host.view().membersBelow(level + 1);
  if (old.length === 0) {
    return { reason: 'raising', detail: 'the feature level is being raised; try again', places };
  }
  const known = `some members do not support feature level ${level + 1} yet`;
  return { reason: 'level', detail: `${known}: ${old.join(', ')}`, places };
}

function withoutRoom(context: Context, items: Items): NotAdmitted | undefined {
  const keys = context.applyLoop.state.idempotency;
  const nowMs = logTimeNow(context);
  if (!isFull(keys, nowMs)) return undefined;
  const places = placesOf(
    items,
    ({ idempotency }) =>
      idempotency !== undefined &&
      earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs) === undefined,
  );
  if (places.length === 0) return undefined;
  const detail = 'the idempotency key store is full, and no key is old enough to be evicted';
  return { reason: 'idempotencyFull', detail, places };
}

/** Returns the number and size of the stored idempotency keys, and the time span they cover. */
export function idempotencyFigures(context: Context) {
  const { idempotency } = context.applyLoop.state;
  return {
    idempotencyKeys: idempotency.uses.size,
    idempotencyBytes: idempotency.uses.sizeBytes,
    idempotencyWindowMs: windowMs(idempotency, logTimeNow(context)),
  };
}
