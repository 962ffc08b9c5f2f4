import type { OldResult } from './old-result.ts';

/** Limits on sessions and cached results. The least recently used are evicted first. */
export type OldSessionLimits = {
  readonly sessionsMax: number;
  /** Maximum number of cached results per session. */
  readonly answersMax: number;
  /** Maximum total size of the values in all cached results. */
  readonly valuesMaxBytes: number;
};

export type OldSession = {
  /** Cached results by sequence number, in log order. */
  readonly answers: Map<number, OldResult>;
  /** Results for sequence numbers below this one have been dropped. */
  floor: number;
  /** Total size of the values in this session's cached results. */
  valueBytes: number;
};

/**
 * Client sessions, which deduplicate retried commands (Raft dissertation §6.3). The map is ordered
 * by last use in the log, so all replicas evict the same sessions.
 */
export type OldSessions = {
  readonly limits: OldSessionLimits;
  readonly byId: Map<number, OldSession>;
  valueBytes: number;
};

export const createSessions = (limits: OldSessionLimits): OldSessions => ({
  limits,
  byId: new Map(),
  valueBytes: 0,
});

export function openSession(sessions: OldSessions, id: number): void {
  sessions.byId.set(id, { answers: new Map(), floor: 0, valueBytes: 0 });
  if (sessions.byId.size <= sessions.limits.sessionsMax) return;
  const [oldest] = sessions.byId;
  if (oldest === undefined) return;
  sessions.byId.delete(oldest[0]);
  sessions.valueBytes -= oldest[1].valueBytes;
}

/** Returns the cached result or `sessionExpired`, or undefined if the command is new. */
export function earlierAnswer(
  sessions: OldSessions,
  id: number,
  sequence: number,
): OldResult | undefined {
  const session = sessions.byId.get(id);
  if (session === undefined) return { kind: 'sessionExpired' };
  sessions.byId.delete(id);
  sessions.byId.set(id, session);
  if (sequence < session.floor) return { kind: 'sessionExpired' };
  return session.answers.get(sequence);
}

/** Caches a result for retries, and drops those that the client has acknowledged. */
export function rememberAnswer(
  sessions: OldSessions,
  id: number,
  command: { readonly sequence: number; readonly ackedBelow: number },
  answer: OldResult,
): void {
  const session = sessions.byId.get(id);
  if (session === undefined) return;
  addAnswer(sessions, session, command.sequence, answer);
  session.floor = Math.max(session.floor, Math.min(command.ackedBelow, command.sequence));
  for (const sequence of session.answers.keys()) {
    const isOver = session.answers.size > sessions.limits.answersMax;
    if (sequence >= session.floor && !isOver) break;
    dropAnswer(sessions, session, sequence);
  }
  forgetValues(sessions);
}

export function addAnswer(
  sessions: OldSessions,
  session: OldSession,
  sequence: number,
  answer: OldResult,
): void {
  const bytes = valueBytesOf(answer);
  session.answers.set(sequence, answer);
  session.valueBytes += bytes;
  sessions.valueBytes += bytes;
}

function dropAnswer(sessions: OldSessions, session: OldSession, sequence: number): void {
  const bytes = valueBytesOf(session.answers.get(sequence));
  session.answers.delete(sequence);
  session.valueBytes -= bytes;
  sessions.valueBytes -= bytes;
  session.floor = Math.max(session.floor, sequence + 1);
}

/** Enforces the size limit on cached values, starting with the least recently used session. */
function forgetValues(sessions: OldSessions): void {
  for (const session of sessions.byId.values()) {
    if (sessions.valueBytes <= sessions.limits.valuesMaxBytes) return;
    if (session.valueBytes === 0) continue;
    for (const sequence of session.answers.keys()) dropAnswer(sessions, session, sequence);
  }
}

function valueBytesOf(answer: OldResult | undefined): number {
  if (answer?.kind !== 'transacted') return 0;
  return answer.answers.reduce(
    (sum, one) => sum + (one.op === 'got' ? (one.value?.length ?? 0) : 0),
    0,
  );
}
