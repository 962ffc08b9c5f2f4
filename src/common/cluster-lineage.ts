import type { ClusterId } from './types.ts';

/*
 * The ID of a restored or recovered cluster is ORIGIN-rTIME-RANDOM, where ORIGIN is the ID of the
 * first cluster that had the data. A cluster replaces all those of its origin with an earlier time.
 * Every message, backup and release carries IDs, so this needs no other record.
 * See "Successors" in docs/internals/protocol.md.
 */
const successorPattern = /^([\w-]+)-r(\d{1,15})-[0-9a-f]{8}$/;

/**
 * Returns the ID of a cluster that continues the data of `previousId`. If that ID is unknown, the
 * cluster begins a lineage.
 */
export function createClusterId(
  previousId: string | undefined,
  wallMs: number,
  randomUuid: string,
): ClusterId {
  if (previousId === undefined) return randomUuid as ClusterId;
  const { origin, createdAtMs } = parseClusterId(previousId);
  // A clock that is behind must not let the previous cluster pass for the successor.
  const timeMs = Math.max(Math.floor(wallMs), createdAtMs + 1);
  return `${origin}-r${timeMs}-${randomUuid.slice(0, 8)}` as ClusterId;
}

/** Whether the cluster `id` has replaced the cluster `otherId`, directly or not. */
export const isSuccessor = (id: string, otherId: string): boolean =>
  isSameLineage(id, otherId) &&
  parseClusterId(id).createdAtMs > parseClusterId(otherId).createdAtMs;

/** Whether the cluster was restored or recovered from a cluster whose ID was known. */
export const hasPredecessor = (id: string): boolean => successorPattern.test(id);

/** Whether the data of both clusters stems from the same first cluster. */
export const isSameLineage = (a: string, b: string): boolean =>
  parseClusterId(a).origin === parseClusterId(b).origin;

function parseClusterId(id: string): { readonly origin: string; readonly createdAtMs: number } {
  const [, origin = id, timeMs = 0] = successorPattern.exec(id) ?? [];
  return { origin, createdAtMs: Number(timeMs) };
}
