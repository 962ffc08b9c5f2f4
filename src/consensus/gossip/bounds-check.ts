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
 * Numbers that no server of ours can have reached. A server lives on with whatever it has once
 * believed: a term of 2^53 - 1 is on its disk, and its own next candidacy would be one beyond what
 * a number can hold. So one message from a broken machine could end a cluster.
 */

/**
 * Terms, boots and versions of configurations grow by elections, starts, and changes that people
 * make: a server that was away for a hundred years of one per second is no further behind. Indexes,
 * rounds and sequences have no such bound: a restore leaps, and a newcomer knows none.
 */
export const leapMax = 2 ** 32;

/** What no server of ours would say; undefined when all of it may be true. */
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

/** False for what is no number at all. */
const isWithin = (value: number, limit: number): boolean => value >= 0 && value <= limit;

/* Every number of every message passes here: nothing is built for one that is sound. */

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
  // What is left of a lease is a difference of two moments, and may be a trifle too long.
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
        // The moment of our question. One to come would be the newest horizon for ever.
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
