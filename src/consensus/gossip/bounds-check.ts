import { unreachable } from '../../common/assert.ts';
import { counterMax, leaseMaxMs } from '../../common/types.ts';
import type { Replica } from '../state/replica.ts';
import type {
  Entry,
  Envelope,
  Fact,
  Message,
  MessageBody,
  MonotonicMs,
  Position,
} from '../state/types.ts';

/*
 * Sanity bounds for the numbers in incoming messages. Without them, one message from a faulty
 * machine could disable the cluster permanently: every server would persist a term of 2^53 - 1, and
 * the next election would exceed the safe integer range.
 */

/**
 * How far a term, incarnation or configuration version may be ahead of the value we know. This
 * allows one increment per second for over a century. Indexes, rounds and sequences have no
 * relative bound: a restore skips indexes, and a new server has no value to compare with.
 */
export const counterJumpMax = 2 ** 32;

/**
 * Describes the first out-of-bounds field of the message, or returns undefined if there is none.
 */
export function checkMessageBounds(
  replica: Replica,
  now: MonotonicMs,
  { envelope, body }: Message,
): string | undefined {
  const violation = checkEnvelope(replica, envelope) ?? checkBody(replica, now, body);
  return violation === undefined ? undefined : `${violation.field} is ${violation.value}`;
}

type BoundsViolation = { readonly field: string; readonly value: number };

const getTermLimit = ({ term }: Replica): number => Math.min(counterMax, term + counterJumpMax);

/** Whether `value` is between 0 and `limit`, inclusive. Returns false for NaN. */
const isWithinLimit = (value: number, limit: number): boolean => value >= 0 && value <= limit;

/* Hot path: runs for every number in every message, so it allocates only on failure. */

const checkLimit = (limit: number, field: string, value: number): BoundsViolation | undefined =>
  isWithinLimit(value, limit) ? undefined : { field, value };

const checkCounter = (field: string, value: number): BoundsViolation | undefined =>
  checkLimit(counterMax, field, value);

function checkEnvelope(replica: Replica, envelope: Envelope): BoundsViolation | undefined {
  const { config, facts, term, digest } = envelope;
  let violation = checkLimit(getTermLimit(replica), 'term', term);
  if (config !== undefined) {
    const { id } = config;
    violation ??= checkLimit(getTermLimit(replica), 'config.term', id.term);
    violation ??= checkLimit(
      (replica.config?.id.version ?? 0) + counterJumpMax,
      'config.version',
      id.version,
    );
  }
  for (const { fact, ageMs } of facts) {
    violation ??= checkCounter('ageMs', ageMs) ?? checkFact(replica, fact);
  }
  for (const { incarnation, sequence } of digest ?? []) {
    violation ??=
      checkCounter('digest.incarnation', incarnation) ?? checkCounter('digest.sequence', sequence);
  }
  return violation;
}

function checkFact(replica: Replica, fact: Fact): BoundsViolation | undefined {
  const knownIncarnation = replica.facts.get(fact.owner)?.fact.incarnation ?? 0;
  const termLimit = getTermLimit(replica);
  // Allow 1 ms of slack: rounding can put a peer's remaining lease time just above the maximum.
  const leaseLimitMs = leaseMaxMs + 1;
  return (
    checkLimit(termLimit, 'fact.term', fact.term) ??
    checkLimit(termLimit, 'seen.term', fact.seen.term) ??
    checkLimit(termLimit, 'configId.term', fact.configId.term) ??
    checkPosition(replica, 'last', fact.last) ??
    checkPosition(replica, 'durable', fact.durable) ??
    checkPosition(replica, 'commit', fact.commit) ??
    checkLimit(knownIncarnation + counterJumpMax, 'incarnation', fact.incarnation) ??
    checkLimit(leaseLimitMs, 'seenLeaseMs', fact.seenLeaseMs) ??
    checkLimit(leaseLimitMs, 'olderLeaseMs', fact.olderLeaseMs) ??
    checkFactCounters(fact)
  );
}

const checkFactCounters = (fact: Fact): BoundsViolation | undefined =>
  checkCounter('sequence', fact.sequence) ??
  checkCounter('round', fact.seen.round) ??
  checkCounter('seenAgeMs', fact.seenAgeMs) ??
  checkCounter('applied', fact.applied) ??
  checkCounter('firstIndex', fact.firstIndex) ??
  checkCounter('logGeneration', fact.logGeneration) ??
  checkCounter('commandLevel', fact.commandLevel) ??
  checkCounter('memoryBudgetBytes', fact.memoryBudgetBytes) ??
  checkCounter('configId.version', fact.configId.version) ??
  checkCounter('depth', fact.depth) ??
  checkCounter('pathMs', fact.pathMs ?? 0) ??
  checkCounter('delayMs', fact.delayMs ?? 0) ??
  checkCounter('priority', fact.priority ?? 0) ??
  checkCounter('pullerCount', fact.pullerCount) ??
  checkCounter('heartbeatIntervalMs', fact.timing.heartbeatIntervalMs) ??
  checkCounter('electionTimeoutMs', fact.timing.electionTimeoutMs) ??
  checkCounter('leaseMs', fact.timing.leaseMs);

function checkPosition(
  replica: Replica,
  field: string,
  { term, index }: Position,
): BoundsViolation | undefined {
  if (!isWithinLimit(term, getTermLimit(replica))) return { field: `${field}.term`, value: term };
  return isWithinLimit(index, counterMax) ? undefined : { field: `${field}.index`, value: index };
}

function checkBody(
  replica: Replica,
  now: MonotonicMs,
  body: MessageBody,
): BoundsViolation | undefined {
  switch (body.type) {
    case 'heartbeat':
      return checkCounter('probeMs', body.probeMs);
    case 'heartbeatReply':
      return (
        // `probeMs` echoes our own send time. A future value would make stale data look fresh.
        checkLimit(now, 'probeMs', body.probeMs) ??
        checkCounter('staleMs', body.staleMs ?? 0) ??
        checkPosition(replica, 'upTo', body.upTo)
      );
    case 'pullEntries':
      return (
        checkCounter('pullId', body.pullId) ??
        checkCounter('logGeneration', body.logGeneration) ??
        checkCounter('consumedBytes', body.consumedBytes) ??
        checkCounter('windowBytes', body.windowBytes) ??
        checkPosition(replica, 'prev', body.prev)
      );
    case 'pullBatch':
      return (
        checkCounter('pullId', body.pullId) ??
        checkPosition(replica, 'prev', body.prev) ??
        checkPosition(replica, 'sourceLast', body.sourceLast) ??
        checkEntries(replica, body.entries)
      );
    case 'pullRefused':
      return (
        checkCounter('pullId', body.pullId) ??
        checkCounter('logGeneration', body.logGeneration) ??
        checkPosition(replica, 'prev', body.prev) ??
        checkPosition(replica, 'sourceLast', body.sourceLast) ??
        checkPosition(replica, 'hint', body.hint)
      );
    case 'requestVote':
    case 'requestVoteReply':
    case 'updatePosition':
    case 'updatePositionReply':
      return undefined;
    default:
      return unreachable(body);
  }
}

function checkEntries(replica: Replica, entries: readonly Entry[]): BoundsViolation | undefined {
  const termLimit = getTermLimit(replica);
  for (const { term, index, wallMs } of entries) {
    if (!isWithinLimit(term, termLimit)) return { field: 'entry.term', value: term };
    if (!isWithinLimit(index, counterMax)) return { field: 'entry.index', value: index };
    if (!isWithinLimit(wallMs, counterMax)) return { field: 'entry.wallMs', value: wallMs };
  }
  return undefined;
}
