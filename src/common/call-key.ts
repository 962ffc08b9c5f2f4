/**
 * Identifies one write of an SDK client. The client has a slot for each write in flight, and starts
 * a write in a slot only after the previous one has ended, so the cluster keeps one record per slot
 * (as in NFSv4.1, RFC 8881 §2.10.6).
 *
 * The identity travels as an idempotency key. The formats here are replicated behaviour.
 */
export type CallKey = {
  /** A random UUID. */
  readonly slot: string;
  /** Increases with each write in the slot. */
  readonly sequence: number;
  /** When the write began. It tells a new write from a late copy once the slot is forgotten. */
  readonly stampMs: number;
};

export const formatCallKey = ({ slot, sequence, stampMs }: CallKey): string =>
  `gossip-raft-call/${slot}/${sequence}/${stampMs}`;

const callKeyPattern = /^gossip-raft-call\/([0-9a-f-]{36})\/(\d{1,15})\/(\d{1,15})$/;

/** Returns undefined for any other idempotency key. */
export function parseCallKey(key: string): CallKey | undefined {
  const [, slot, sequence, stampMs] = callKeyPattern.exec(key) ?? [];
  if (slot === undefined) return undefined;
  return { slot, sequence: Number(sequence), stampMs: Number(stampMs) };
}

/** The cluster's answer to a write that it does not run, because it may have run before. */
export type CallExpiry = {
  /** A stamp that the cluster accepts now. */
  readonly stampMs: number;
  /** The write has not run within this time. It is 0 if the write may have run at any time. */
  readonly windowMs: number;
};

/** Formats the expiry as an abort reason. */
export const formatCallExpiry = ({ stampMs, windowMs }: CallExpiry): string =>
  `callExpired ${stampMs} ${windowMs}`;

/** Finds the abort reason at the end of an error message. */
export function parseCallExpiry(text: string): CallExpiry | undefined {
  const [, stampMs, windowMs] = /(?:^|: )callExpired (\d+) (\d+)$/.exec(text) ?? [];
  if (stampMs === undefined) return undefined;
  return { stampMs: Number(stampMs), windowMs: Number(windowMs) };
}
