import { dropResult, removeSession, type Session, type Sessions } from './sessions.ts';

/*
 * Enforces the limits of the session table at the expense of the owner that uses the most, so that
 * one caller cannot evict the sessions or results of the others. Requires feature level 9.
 */

/** Returns the owner whose sessions weigh the most. Anonymous sessions share the owner undefined. */
export function findLargestOwner(
  sessions: Iterable<Session>,
  weigh: (session: Session) => number,
): { readonly owner: string | undefined; readonly weight: number } {
  const weights = new Map<string | undefined, number>();
  for (const session of sessions)
    weights.set(session.owner, (weights.get(session.owner) ?? 0) + weigh(session));
  let largest: ReturnType<typeof findLargestOwner> = { owner: undefined, weight: 0 };
  for (const [owner, weight] of weights) if (weight > largest.weight) largest = { owner, weight };
  return largest;
}

/** If the table is full, removes the least recently used session of the owner with the most. */
export function makeRoomForSession(sessions: Sessions): void {
  if (sessions.byId.size < sessions.limits.sessionsMax) return;
  const { owner } = findLargestOwner(sessions.byId.values(), () => 1);
  for (const [id, session] of sessions.byId) {
    if (session.owner !== owner) continue;
    removeSession(sessions, id, session);
    return;
  }
}

/**
 * If the cached results exceed `maxBytes`, evicts them down to half of that. Each round takes from
 * the owner with the most, starting with its least recently used session.
 */
export function evictLargestOwnersResults(sessions: Sessions, maxBytes: number): void {
  if (sessions.resultsBytes <= maxBytes) return;
  while (sessions.resultsBytes > maxBytes / 2) {
    const { owner, weight } = findLargestOwner(sessions.byId.values(), s => s.resultsBytes);
    dropOwnersResults(sessions, owner, Math.max(maxBytes / 2, sessions.resultsBytes - weight / 2));
  }
}

function dropOwnersResults(sessions: Sessions, owner: string | undefined, keptBytes: number): void {
  for (const session of sessions.byId.values()) {
    if (session.owner !== owner) continue;
    for (const sequence of session.cachedResults.keys()) {
      if (sessions.resultsBytes <= keptBytes) return;
      dropResult(sessions, session, sequence);
    }
  }
}
