import { count, fields, list } from '../../../common/codec/codecs.ts';
import { copyMap } from '../../../common/collections/copy-map.ts';
import { ownerCodec } from '../../auth/state.ts';
import { persisted, type SnapshotRule } from '../../contract/machine.ts';
import { resultBytes } from '../quota/result-memory.ts';
import { type Result, resultCodec } from '../result.ts';

/** Limits on sessions and cached results. The least recently used are evicted first. */
export type SessionLimits = {
  readonly sessionsMax: number;
  /** Maximum number of cached results per session. */
  readonly answersMax: number;
  /** Maximum total size of the values in all cached results. */
  readonly valuesMaxBytes: number;
};

/** A result cached for retries, with the size of the values it contains. */
export type CachedResult = { readonly result: Result; readonly valueBytes: number };

export type Session = {
  /** The only sender that may use the session. Undefined if it was opened without credentials. */
  owner: string | undefined;
  /** Cached results by sequence number, in log order. */
  cachedResults: Map<number, CachedResult>;
  /** Results for sequence numbers below this one have been dropped. */
  sequenceFloor: number;
  /** Total size of the values in this session's cached results. */
  valueBytes: number;
  /** Estimated memory of this session's cached results, including their values. */
  resultsBytes: number;
};

/**
 * Client sessions, which deduplicate retried commands (Raft dissertation §6.3). The map is ordered
 * by last use in the log, so all replicas evict the same sessions.
 */
export type Sessions = {
  readonly limits: SessionLimits;
  readonly byId: Map<number, Session>;
  /** The most recently used session, which is last in `byId`. */
  newest: Session | undefined;
  /** Estimated memory of all kept results, including their values. */
  resultsBytes: number;
  valueBytes: number;
};

export const createSessions = (limits: SessionLimits): Sessions => ({
  limits,
  byId: new Map(),
  newest: undefined,
  resultsBytes: 0,
  valueBytes: 0,
});

export function openSession(sessions: Sessions, id: number, sequenceFloor = 0): Session {
  const session = {
    owner: undefined,
    cachedResults: new Map<number, CachedResult>(),
    sequenceFloor,
    valueBytes: 0,
    resultsBytes: 0,
  };
  sessions.byId.set(id, session);
  sessions.newest = session;
  if (sessions.byId.size <= sessions.limits.sessionsMax) return session;
  const [oldestEntry] = sessions.byId;
  if (oldestEntry !== undefined) removeSession(sessions, ...oldestEntry);
  return session;
}

export function removeSession(sessions: Sessions, id: number, session: Session): void {
  sessions.byId.delete(id);
  sessions.valueBytes -= session.valueBytes;
  sessions.resultsBytes -= session.resultsBytes;
}

/** Returns a session and marks it most recently used. Returns undefined if it was evicted. */
function touchSession(sessions: Sessions, id: number): Session | undefined {
  const session = sessions.byId.get(id);
  // Fast path: the session is usually the most recently used one already.
  if (session === undefined || session === sessions.newest) return session;
  sessions.byId.delete(id);
  sessions.byId.set(id, session);
  sessions.newest = session;
  return session;
}

/**
 * Like `touchSession`, but returns undefined for another owner's session. A session from before the
 * cluster was secured is adopted by its first verified sender.
 */
export function touchOwnedSession(
  sessions: Sessions,
  id: number,
  owner: string | undefined,
): Session | undefined {
  const session = touchSession(sessions, id);
  if (session === undefined || owner === undefined) return session;
  session.owner ??= owner;
  return session.owner === owner ? session : undefined;
}

/** Returns the cached result or `sessionExpired`, or undefined if the command is new. */
export function findCachedResult(
  session: Session | undefined,
  sequence: number,
): Result | undefined {
  if (session === undefined || sequence < session.sequenceFloor) return { type: 'sessionExpired' };
  return session.cachedResults.get(sequence)?.result;
}

/** Caches a result for retries. */
export function cacheResult(
  sessions: Sessions,
  session: Session | undefined,
  sequence: number,
  cachedResult: CachedResult,
): void {
  if (session === undefined) return;
  session.cachedResults.set(sequence, cachedResult);
  session.valueBytes += cachedResult.valueBytes;
  sessions.valueBytes += cachedResult.valueBytes;
  const bytes = cachedResultBytes(cachedResult);
  session.resultsBytes += bytes;
  sessions.resultsBytes += bytes;
}

/** Drops the results that the client has acknowledged, and any beyond the session's limit. */
export function pruneResults(
  sessions: Sessions,
  session: Session | undefined,
  ackedBelow: number,
): void {
  if (session === undefined) return;
  session.sequenceFloor = Math.max(session.sequenceFloor, ackedBelow);
  const countBefore = session.cachedResults.size;
  for (const sequence of session.cachedResults.keys()) {
    const isOverLimit = session.cachedResults.size > sessions.limits.answersMax;
    if (sequence >= session.sequenceFloor && !isOverLimit) break;
    dropResult(sessions, session, sequence);
  }
  // Rebuild the map only if at least half of it was dropped, which amortises the copy.
  if (2 * session.cachedResults.size <= countBefore)
    session.cachedResults = copyMap(session.cachedResults);
}

/** Drops a result. A retry of it, or of an earlier command, then gets `sessionExpired`. */
export function dropResult(sessions: Sessions, session: Session, sequence: number): void {
  const { valueBytes = 0 } = session.cachedResults.get(sequence) ?? {};
  const bytes = cachedResultBytes(session.cachedResults.get(sequence));
  session.resultsBytes -= bytes;
  sessions.resultsBytes -= bytes;
  session.cachedResults.delete(sequence);
  session.valueBytes -= valueBytes;
  sessions.valueBytes -= valueBytes;
  session.sequenceFloor = Math.max(session.sequenceFloor, sequence + 1);
}

/** Enforces the size limit on cached values, starting with the least recently used session. */
export function enforceValueLimit(sessions: Sessions): void {
  for (const session of sessions.byId.values()) {
    if (sessions.valueBytes <= sessions.limits.valuesMaxBytes) return;
    if (session.valueBytes === 0) continue;
    for (const sequence of session.cachedResults.keys()) dropResult(sessions, session, sequence);
  }
}

/**
 * If the cached results exceed `maxBytes`, evicts them down to half of that, starting with the
 * least recently used session. A retried request whose result was evicted gets `sessionExpired`
 * (outcome unknown) and is never applied again.
 */
export function evictResults(sessions: Sessions, maxBytes: number): void {
  if (sessions.resultsBytes <= maxBytes) return;
  for (const session of sessions.byId.values()) {
    for (const sequenceToEvict of session.cachedResults.keys()) {
      if (sessions.resultsBytes <= maxBytes / 2) return;
      dropResult(sessions, session, sequenceToEvict);
    }
  }
}

const sessionOverheadBytes = 280;

export const sessionsMemoryBytes = ({ byId, resultsBytes }: Sessions): number =>
  byId.size * sessionOverheadBytes + resultsBytes;

const cachedResultBytes = (cachedResult: CachedResult | undefined): number =>
  cachedResult === undefined ? 0 : cachedResult.valueBytes + resultBytes(cachedResult.result);

const resultRowCodec = fields({ sequence: count(), valueBytes: count(), result: resultCodec });

/** An abort reason can quote an error of a custom machine, whose text varies with Node.js. */
const withoutReason = (result: Result): Result =>
  result.type === 'aborted' ? { ...result, reason: '' } : result;

/** Stores the client sessions in snapshots, one record per session, least recently used first. */
export const sessionsSection = (limits: SessionLimits): SnapshotRule<Sessions> =>
  persisted({
    row: fields({
      id: count(),
      /** Results for sequence numbers below this one have been dropped. */
      floor: count(),
      /** The cached results. */
      answers: list(resultRowCodec),
    }),
    capture: ({ byId }) =>
      [...byId].map(([id, { sequenceFloor, cachedResults }]) => ({
        id,
        floor: sequenceFloor,
        answers: [...cachedResults].map(([sequence, cachedResult]) => ({
          sequence,
          ...cachedResult,
        })),
      })),
    toCompared: row => ({
      ...row,
      answers: row.answers.map(answer => ({ ...answer, result: withoutReason(answer.result) })),
    }),
    restore: rows => {
      const sessions = createSessions(limits);
      for (const { id, floor: sequenceFloor, answers: cachedResults } of rows) {
        const session = openSession(sessions, id, sequenceFloor);
        for (const { sequence, ...cachedResult } of cachedResults) {
          cacheResult(sessions, session, sequence, cachedResult);
        }
      }
      return sessions;
    },
  });

export type SessionOwners = readonly { readonly id: number; readonly owner: string }[];

/**
 * Stores the owners of sessions in snapshots. This separate section is empty below feature level 5,
 * so that older servers can still read the snapshot.
 */
export const sessionOwnersSection: SnapshotRule<SessionOwners> = persisted({
  row: fields({ id: count(), owner: ownerCodec }),
  capture: owners => owners,
  restore: rows => rows,
});

export const listSessionOwners = ({ byId }: Sessions): SessionOwners =>
  [...byId].flatMap(([id, { owner }]) => (owner === undefined ? [] : { id, owner }));

export function restoreSessionOwners({ byId }: Sessions, owners: SessionOwners): void {
  for (const { id, owner } of owners) {
    const session = byId.get(id);
    if (session !== undefined) session.owner = owner;
  }
}
