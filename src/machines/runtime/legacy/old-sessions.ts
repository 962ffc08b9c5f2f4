import type { LegacyResult } from './old-result.ts';

/** Limits on sessions and cached results. The least recently used are evicted first. */
export type LegacySessionLimits = {
  readonly sessionsMax: number;
  /** Maximum number of cached results per session. */
  readonly answersMax: number;
  /** Maximum total size of the values in all cached results. */
  readonly valuesMaxBytes: number;
};

export type LegacySession = {
  /** Cached results by sequence number, in log order. */
  readonly answers: Map<number, LegacyResult>;
  /** Results for sequence numbers below this one have been dropped. */
  floor: number;
  /** Total size of the values in this session's cached results. */
  valueBytes: number;
};

/**
 * Client sessions, which deduplicate retried commands (Raft dissertation §6.3). The map is ordered
 * by last use in the log, so all replicas evict the same sessions.
 */
export type LegacySessions = {
  readonly limits: LegacySessionLimits;
  readonly byId: Map<number, LegacySession>;
  valueBytes: number;
};

export const createSessions = (limits: LegacySessionLimits): LegacySessions => ({
  limits,
  byId: new Map(),
  valueBytes: 0,
});

export function openSession(sessions: LegacySessions, id: number): void {
  sessions.byId.set(id, { answers: new Map(), floor: 0, valueBytes: 0 });
  if (sessions.byId.size <= sessions.limits.sessionsMax) return;
  const [oldestEntry] = sessions.byId;
  if (oldestEntry === undefined) return;
  sessions.byId.delete(oldestEntry[0]);
  sessions.valueBytes -= oldestEntry[1].valueBytes;
}

/** Returns the cached result or `sessionExpired`, or undefined if the command is new. */
export function findCachedResult(
  sessions: LegacySessions,
  id: number,
  sequence: number,
): LegacyResult | undefined {
  const session = sessions.byId.get(id);
  if (session === undefined) return { kind: 'sessionExpired' };
  sessions.byId.delete(id);
  sessions.byId.set(id, session);
  if (sequence < session.floor) return { kind: 'sessionExpired' };
  return session.answers.get(sequence);
}

/** Caches a result for retries, and drops those that the client has acknowledged. */
export function cacheResult(
  sessions: LegacySessions,
  id: number,
  command: { readonly sequence: number; readonly ackedBelow: number },
  result: LegacyResult,
): void {
  const session = sessions.byId.get(id);
  if (session === undefined) return;
  addResult(sessions, session, command.sequence, result);
  session.floor = Math.max(session.floor, Math.min(command.ackedBelow, command.sequence));
  for (const sequence of session.answers.keys()) {
    const isOverLimit = session.answers.size > sessions.limits.answersMax;
    if (sequence >= session.floor && !isOverLimit) break;
    dropResult(sessions, session, sequence);
  }
  enforceValueLimit(sessions);
}

export function addResult(
  sessions: LegacySessions,
  session: LegacySession,
  sequence: number,
  result: LegacyResult,
): void {
  const bytes = countValueBytes(result);
  session.answers.set(sequence, result);
  session.valueBytes += bytes;
  sessions.valueBytes += bytes;
}

function dropResult(sessions: LegacySessions, session: LegacySession, sequence: number): void {
  const bytes = countValueBytes(session.answers.get(sequence));
  session.answers.delete(sequence);
  session.valueBytes -= bytes;
  sessions.valueBytes -= bytes;
  session.floor = Math.max(session.floor, sequence + 1);
}

/** Enforces the size limit on cached values, starting with the least recently used session. */
function enforceValueLimit(sessions: LegacySessions): void {
  for (const session of sessions.byId.values()) {
    if (sessions.valueBytes <= sessions.limits.valuesMaxBytes) return;
    if (session.valueBytes === 0) continue;
    for (const sequence of session.answers.keys()) dropResult(sessions, session, sequence);
  }
}

function countValueBytes(result: LegacyResult | undefined): number {
  if (result?.kind !== 'transacted') return 0;
  return result.answers.reduce(
    (sum, item) => sum + (item.op === 'got' ? (item.value?.length ?? 0) : 0),
    0,
  );
}
