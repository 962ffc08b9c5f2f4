import { unreachable } from '../../common/assert.ts';
import { countMax, leaseMaxMs } from '../../common/types.ts';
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
export const leapMax = 2 ** 32;

/**
 * Describes the first out-of-bounds field of the message, or returns undefined if there is none.
 */
export function implausible(
  replica: Replica,
  now: MonotonicMs,
  { envelope, body }: Message,
): string | undefined {
  const found = implausibleEnvelope(replica, envelope) ?? implausibleBody(replica, now, body);
  return found === undefined ? undefined : `${found.what} is ${found.value}`;
}

type Claimed = { readonly what: string; readonly value: number };

const termMax = ({ term }: Replica): number => Math.min(countMax, term + leapMax);

/** Returns false for NaN. */
const isWithin = (value: number, limit: number): boolean => value >= 0 && value <= limit;

/* Hot path: runs for every number in every message, so it allocates only on failure. */

const beyond = (limit: number, what: string, value: number): Claimed | undefined =>
  isWithin(value, limit) ? undefined : { what, value };

const tooLarge = (what: string, value: number): Claimed | undefined =>
  beyond(countMax, what, value);

function implausibleEnvelope(replica: Replica, envelope: Envelope): Claimed | undefined {
  const { config, facts, term, digest } = envelope;
  let found = beyond(termMax(replica), 'term', term);
  if (config !== undefined) {
    const { id } = config;
    found ??= beyond(termMax(replica), 'config.term', id.term);
    found ??= beyond((replica.config?.id.version ?? 0) + leapMax, 'config.version', id.version);
  }
  for (const { fact, ageMs } of facts) {
    found ??= tooLarge('ageMs', ageMs) ?? implausibleFact(replica, fact);
  }
  for (const { incarnation, sequence } of digest ?? []) {
    found ??= tooLarge('digest.incarnation', incarnation) ?? tooLarge('digest.sequence', sequence);
  }
  return found;
}

function implausibleFact(replica: Replica, fact: Fact): Claimed | undefined {
  const known = replica.facts.get(fact.owner)?.fact.incarnation ?? 0;
  const termLimit = termMax(replica);
  // The remaining lease is a floating-point difference and can be slightly above the maximum.
  const leaseLimitMs = leaseMaxMs + 1;
  return (
    beyond(termLimit, 'fact.term', fact.term) ??
    beyond(termLimit, 'seen.term', fact.seen.term) ??
    beyond(termLimit, 'configId.term', fact.configId.term) ??
    implausiblePosition(replica, 'last', fact.last) ??
    implausiblePosition(replica, 'durable', fact.durable) ??
    implausiblePosition(replica, 'commit', fact.commit) ??
    beyond(known + leapMax, 'incarnation', fact.incarnation) ??
    beyond(leaseLimitMs, 'seenLeaseMs', fact.seenLeaseMs) ??
    beyond(leaseLimitMs, 'olderLeaseMs', fact.olderLeaseMs) ??
    implausibleCounts(fact)
  );
}

const implausibleCounts = (fact: Fact): Claimed | undefined =>
  tooLarge('sequence', fact.sequence) ??
  tooLarge('round', fact.seen.round) ??
  tooLarge('seenAgeMs', fact.seenAgeMs) ??
  tooLarge('applied', fact.applied) ??
  tooLarge('firstIndex', fact.firstIndex) ??
  tooLarge('logGeneration', fact.logGeneration) ??
  tooLarge('commandLevel', fact.commandLevel) ??
  tooLarge('memoryBudgetBytes', fact.memoryBudgetBytes) ??
  tooLarge('configId.version', fact.configId.version) ??
  tooLarge('depth', fact.depth) ??
  tooLarge('pullerCount', fact.pullerCount) ??
  tooLarge('heartbeatIntervalMs', fact.timing.heartbeatIntervalMs) ??
  tooLarge('electionTimeoutMs', fact.timing.electionTimeoutMs) ??
  tooLarge('leaseMs', fact.timing.leaseMs);

function implausiblePosition(
  replica: Replica,
  what: string,
  { term, index }: Position,
): Claimed | undefined {
  if (!isWithin(term, termMax(replica))) return { what: `${what}.term`, value: term };
  return isWithin(index, countMax) ? undefined : { what: `${what}.index`, value: index };
}

function implausibleBody(
  replica: Replica,
  now: MonotonicMs,
  body: MessageBody,
): Claimed | undefined {
  switch (body.type) {
    case 'heartbeat':
      return tooLarge('probeMs', body.probeMs);
    case 'heartbeatReply':
      return (
        // `probeMs` echoes our own send time. A future value would make stale data look fresh.
        beyond(now, 'probeMs', body.probeMs) ??
        tooLarge('staleMs', body.staleMs ?? 0) ??
        implausiblePosition(replica, 'upTo', body.upTo)
      );
    case 'pullEntries':
      return (
        tooLarge('pullId', body.pullId) ??
        tooLarge('logGeneration', body.logGeneration) ??
        tooLarge('consumedBytes', body.consumedBytes) ??
        tooLarge('windowBytes', body.windowBytes) ??
        implausiblePosition(replica, 'prev', body.prev)
      );
    case 'pullBatch':
      return (
        tooLarge('pullId', body.pullId) ??
        implausiblePosition(replica, 'prev', body.prev) ??
        implausiblePosition(replica, 'sourceLast', body.sourceLast) ??
        implausibleEntries(replica, body.entries)
      );
    case 'pullRefused':
      return (
        tooLarge('pullId', body.pullId) ??
        tooLarge('logGeneration', body.logGeneration) ??
        implausiblePosition(replica, 'prev', body.prev) ??
        implausiblePosition(replica, 'sourceLast', body.sourceLast) ??
        implausiblePosition(replica, 'hint', body.hint)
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

function implausibleEntries(replica: Replica, entries: readonly Entry[]): Claimed | undefined {
  const limit = termMax(replica);
  for (const { term, index, wallMs } of entries) {
    if (!isWithin(term, limit)) return { what: 'entry.term', value: term };
    if (!isWithin(index, countMax)) return { what: 'entry.index', value: index };
    if (!isWithin(wallMs, countMax)) return { what: 'entry.wallMs', value: wallMs };
  }
  return undefined;
}
