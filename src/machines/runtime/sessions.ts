import { count, fields, list } from '../../common/codec/codecs.ts';
import { renewed } from '../../common/collections/copy-map.ts';
import { kept, type PartRule } from '../contract/machine.ts';
import { type Result, resultShape } from './result.ts';
import { resultBytes } from './result-memory.ts';

/** Sessions and answers beyond these are forgotten, the longest unused first. */
export type SessionLimits = {
  readonly sessionsMax: number;
  /** Of one session. */
  readonly answersMax: number;
  /** Of the values in the answers of all sessions. */
  readonly valuesMaxBytes: number;
};

/** An answer that may be asked for again, and how many bytes of values it carries. */
export type KeptAnswer = { readonly result: Result; readonly valueBytes: number };

export type Session = {
  /** Answers by sequence, in the order of the log. */
  answers: Map<number, KeptAnswer>;
  /** Sequences below this one are no longer known. */
  floor: number;
  /** Of the values in its answers. */
  valueBytes: number;
};

/**
 * The frames in which a command that was sent twice takes effect once (Raft dissertation §6.3).
 * The order of the map is the order of last use in the log, so all servers forget the same ones.
 */
export type Sessions = {
  readonly limits: SessionLimits;
  readonly byId: Map<number, Session>;
  /** The last of the map. */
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

export function openSession(sessions: Sessions, id: number, floor = 0): Session {
  const session = { answers: new Map<number, KeptAnswer>(), floor, valueBytes: 0 };
  sessions.byId.set(id, session);
  sessions.newest = session;
  if (sessions.byId.size <= sessions.limits.sessionsMax) return session;
  const [oldest] = sessions.byId;
  if (oldest === undefined) return session;
  sessions.byId.delete(oldest[0]);
  sessions.valueBytes -= oldest[1].valueBytes;
  for (const answer of oldest[1].answers.values()) sessions.resultsBytes -= keptBytes(answer);
  return session;
}

/** The session, which is in use now; undefined when it is forgotten. */
export function useSession(sessions: Sessions, id: number): Session | undefined {
  const session = sessions.byId.get(id);
  // Most often it was in use before, too, and stands where it shall.
  if (session === undefined || session === sessions.newest) return session;
  sessions.byId.delete(id);
  sessions.byId.set(id, session);
  sessions.newest = session;
  return session;
}

/** The answer that the sequence has had already; undefined when the command is new. */
export function earlierAnswer(session: Session | undefined, sequence: number): Result | undefined {
  if (session === undefined || sequence < session.floor) return { type: 'sessionExpired' };
  return session.answers.get(sequence)?.result;
}

/** Keeps the answer for retries. */
export function rememberAnswer(
  sessions: Sessions,
  session: Session | undefined,
  sequence: number,
  answer: KeptAnswer,
): void {
  if (session === undefined) return;
  session.answers.set(sequence, answer);
  session.valueBytes += answer.valueBytes;
  sessions.valueBytes += answer.valueBytes;
  sessions.resultsBytes += keptBytes(answer);
}

/** Drops what the client needs no more, and what is too much. */
export function forgetAnswers(
  sessions: Sessions,
  session: Session | undefined,
  ackedBelow: number,
): void {
  if (session === undefined) return;
  session.floor = Math.max(session.floor, ackedBelow);
  const heldCount = session.answers.size;
  for (const sequence of session.answers.keys()) {
    const isOver = session.answers.size > sessions.limits.answersMax;
    if (sequence >= session.floor && !isOver) break;
    dropAnswer(sessions, session, sequence);
  }
  // No more are copied than were dropped.
  if (2 * session.answers.size <= heldCount) session.answers = renewed(session.answers);
  forgetValues(sessions);
}

function dropAnswer(sessions: Sessions, session: Session, sequence: number): void {
  const { valueBytes = 0 } = session.answers.get(sequence) ?? {};
  sessions.resultsBytes -= keptBytes(session.answers.get(sequence));
  session.answers.delete(sequence);
  session.valueBytes -= valueBytes;
  sessions.valueBytes -= valueBytes;
  session.floor = Math.max(session.floor, sequence + 1);
}

/** Values are kept as far as there is room; the longest unused sessions lose theirs first. */
function forgetValues(sessions: Sessions): void {
  for (const session of sessions.byId.values()) {
    if (sessions.valueBytes <= sessions.limits.valuesMaxBytes) return;
    if (session.valueBytes === 0) continue;
    for (const sequence of session.answers.keys()) dropAnswer(sessions, session, sequence);
  }
}

/**
 * Once results exceed `maxBytes`, drops them down to half, least recently used sessions first.
 * A retry of a dropped result gets `sessionExpired` (outcome unknown) and is never applied again.
 */
export function evictResults(sessions: Sessions, maxBytes: number): void {
  if (sessions.resultsBytes <= maxBytes) return;
  for (const session of sessions.byId.values()) {
    for (const evicted of session.answers.keys()) {
      if (sessions.resultsBytes <= maxBytes / 2) return;
      dropAnswer(sessions, session, evicted);
    }
  }
}

const sessionOverheadBytes = 280;

export const sessionsMemoryBytes = ({ byId, resultsBytes }: Sessions): number =>
  byId.size * sessionOverheadBytes + resultsBytes;

const keptBytes = (answer: KeptAnswer | undefined): number =>
  answer === undefined ? 0 : answer.valueBytes + resultBytes(answer.result);

const answerRow = fields({ sequence: count(), valueBytes: count(), result: resultShape });

/** One row for each session, the longest unused first. */
export const sessionsPart = (limits: SessionLimits): PartRule<Sessions> =>
  kept({
    row: fields({ id: count(), floor: count(), answers: list(answerRow) }),
    capture: ({ byId }) =>
      [...byId].map(([id, { floor, answers }]) => ({
        id,
        floor,
        answers: [...answers].map(([sequence, answer]) => ({ sequence, ...answer })),
      })),
    restore: rows => {
      const sessions = createSessions(limits);
      for (const { id, floor, answers } of rows) {
        const session = openSession(sessions, id, floor);
        for (const { sequence, ...answer } of answers) {
          rememberAnswer(sessions, session, sequence, answer);
        }
      }
      return sessions;
    },
  });
