import type { ByteReader } from '../../common/codec/byte-reader.ts';
import { leaseMaxMs } from '../../common/types.ts';
import type { Fact, Position, Role, Timing } from '../../consensus/state/types.ts';
import { type FieldReaders, makeTag, readFields } from './proto-fields.ts';
import { MalformedMessage, optionalName, requireCount, requireDuration } from './validate.ts';

/* Reads and validates each field of `Fact` in proto/gossip.proto. */

/** Roles indexed by their protobuf enum value; 0 is unspecified. */
export const rolesByWireValue: readonly (Role | undefined)[] = [
  ...[undefined, 'fresh', 'follower', 'preCandidate', 'candidate', 'leader'],
] as const;
const noteMaxBytes = 4096;
const machinesMaxBytes = 16 * 1024;
const nameMaxBytes = 1024;

/** A partly decoded fact, in which even required fields may be undefined. */
export type PartialFact = { -readonly [Field in keyof Fact]: Fact[Field] | undefined };

/** Initializes all fields in a fixed order, so that V8 gives every fact the same hidden class. */
export const createBlankFact = (): PartialFact => ({
  owner: undefined,
  directoryId: undefined,
  incarnation: 0,
  sequence: 0,
  term: 0 as Fact['term'],
  role: undefined,
  leader: undefined,
  vote: undefined,
  support: undefined,
  seen: undefined,
  seenAgeMs: 0,
  durable: undefined,
  last: undefined,
  commit: undefined,
  applied: 0 as Fact['applied'],
  firstIndex: 0 as Fact['firstIndex'],
  logGeneration: 0,
  configId: undefined,
  source: undefined,
  depth: 0,
  pathMs: undefined,
  zone: undefined,
  isFullyConnected: false,
  pullerCount: 0,
  cutoffPuller: undefined,
  isDiskStalled: false,
  neededTimeoutMs: undefined,
  isReplaying: false,
  isSavingSnapshot: false,
  journalMaxBytes: undefined,
  journalMaxAgeMs: undefined,
  journalStart: undefined,
  delayMs: undefined,
  isSlow: false,
  isDrained: false,
  priority: 0,
  transferReason: undefined,
  relievedLeader: undefined,
  diskRoom: undefined,
  isRecovering: false,
  divergedAt: undefined,
  commandLevel: 0,
  memoryBudgetBytes: 0,
  olderLeaseMs: 0,
  transferee: undefined,
  isTransferee: false,
  seenLeaseMs: 0,
  timing: undefined,
  wallMs: undefined,
  note: undefined,
  machines: undefined,
  machineNote: undefined,
  hashNote: undefined,
  sponsor: undefined,
  membersHash: undefined,
});

type IntegerPair = { first: number; second: number };
const integerPairReaders: FieldReaders<IntegerPair> = {
  [makeTag(1, 'count')]: (reader, pair) => {
    pair.first = reader.count();
  },
  [makeTag(2, 'count')]: (reader, pair) => {
    pair.second = reader.count();
  },
};

/** Reads a nested message with two integer fields. */
function readIntegerPair(reader: ByteReader, field: string): IntegerPair {
  const pair = readFields(reader, reader.count(), integerPairReaders, { first: 0, second: 0 });
  requireCount(pair.first, field);
  requireCount(pair.second, field);
  return pair;
}

function readPosition(reader: ByteReader, field: string): Position {
  const { first, second } = readIntegerPair(reader, field);
  return { term: first as Position['term'], index: second as Position['index'] };
}

type MutableTiming = { -readonly [Field in keyof Timing]: number };
const timingReaders: FieldReaders<MutableTiming> = {
  [makeTag(1, 'float')]: (reader, timing) => {
    timing.heartbeatIntervalMs = requireDuration(reader.float(), 'fact.timing.heartbeatIntervalMs');
  },
  [makeTag(2, 'float')]: (reader, timing) => {
    timing.electionTimeoutMs = requireDuration(reader.float(), 'fact.timing.electionTimeoutMs');
  },
  [makeTag(3, 'float')]: (reader, timing) => {
    timing.leaseMs = requireLease(reader.float(), 'fact.timing.leaseMs');
  },
};

/**
 * Validates a lease duration. Servers honour a lease even across restarts, so it must be bounded.
 */
function requireLease(value: number, field: string): number {
  if (requireDuration(value, field) <= leaseMaxMs) return value;
  throw new MalformedMessage(`${field} is ${value}, more than an hour (the maximum lease)`);
}

const readName = <T extends string>(reader: ByteReader, field: string): T | undefined =>
  optionalName<T>(reader.utf8(nameMaxBytes) as T, field);

function readOpaque(value: ByteReader, field: string, maxBytes: number): string {
  const sizeBytes = value.count();
  if (sizeBytes <= maxBytes) return value.latin1(sizeBytes);
  throw new MalformedMessage(`${field} has ${sizeBytes} bytes; the limit is ${maxBytes}`);
}

export const progressReaders: FieldReaders<PartialFact> = {
  [makeTag(4, 'count')]: (reader, fact) => {
    fact.sequence = requireCount(reader.count(), 'fact.sequence');
  },
  [makeTag(10, 'bytes')]: (reader, fact) => {
    const { first, second } = readIntegerPair(reader, 'fact.seen');
    fact.seen = { term: first as Fact['term'], round: second };
  },
  [makeTag(11, 'float')]: (reader, fact) => {
    fact.seenAgeMs = requireDuration(reader.float(), 'fact.seenAgeMs');
  },
  [makeTag(12, 'bytes')]: (reader, fact) => {
    fact.durable = readPosition(reader, 'fact.durable');
  },
  [makeTag(13, 'bytes')]: (reader, fact) => {
    fact.last = readPosition(reader, 'fact.last');
  },
  [makeTag(14, 'bytes')]: (reader, fact) => {
    fact.commit = readPosition(reader, 'fact.commit');
  },
  [makeTag(15, 'count')]: (reader, fact) => {
    fact.applied = requireCount(reader.count(), 'fact.applied');
  },
  [makeTag(25, 'float')]: (reader, fact) => {
    fact.olderLeaseMs = requireDuration(reader.float(), 'fact.olderLeaseMs');
  },
  [makeTag(85, 'count')]: (reader, fact) => {
    fact.wallMs = requireCount<number>(reader.count(), 'fact.wallMs') || undefined;
  },
  [makeTag(91, 'count')]: (reader, fact) => {
    fact.delayMs = requireCount<number>(reader.count(), 'fact.delayMs') || undefined;
  },
  [makeTag(99, 'count')]: (reader, fact) => {
    fact.pathMs = requireCount<number>(reader.count(), 'fact.pathMs') || undefined;
  },
};

const electionReaders: FieldReaders<PartialFact> = {
  [makeTag(1, 'bytes')]: (reader, fact) => {
    fact.owner = readName(reader, 'fact.owner');
  },
  [makeTag(2, 'bytes')]: (reader, fact) => {
    fact.directoryId = readName(reader, 'fact.directoryId');
  },
  [makeTag(3, 'count')]: (reader, fact) => {
    fact.incarnation = requireCount(reader.count(), 'fact.incarnation');
  },
  [makeTag(5, 'count')]: (reader, fact) => {
    fact.term = requireCount(reader.count(), 'fact.term');
  },
  [makeTag(6, 'count')]: (reader, fact) => {
    fact.role = rolesByWireValue[reader.count()];
  },
  [makeTag(7, 'bytes')]: (reader, fact) => {
    fact.leader = readName(reader, 'fact.leader');
  },
  [makeTag(8, 'bytes')]: (reader, fact) => {
    fact.vote = readName(reader, 'fact.vote');
  },
  [makeTag(9, 'bytes')]: (reader, fact) => {
    fact.support = readName(reader, 'fact.support');
  },
};

const logReaders: FieldReaders<PartialFact> = {
  [makeTag(16, 'count')]: (reader, fact) => {
    fact.firstIndex = requireCount(reader.count(), 'fact.firstIndex');
  },
  [makeTag(17, 'count')]: (reader, fact) => {
    fact.logGeneration = requireCount(reader.count(), 'fact.logGeneration');
  },
  [makeTag(18, 'bytes')]: (reader, fact) => {
    const { first, second } = readIntegerPair(reader, 'fact.configId');
    fact.configId = { term: first as Fact['term'], version: second };
  },
  [makeTag(19, 'bytes')]: (reader, fact) => {
    fact.source = readName(reader, 'fact.source');
  },
  [makeTag(20, 'count')]: (reader, fact) => {
    fact.depth = requireCount(reader.count(), 'fact.depth');
  },
  [makeTag(21, 'count')]: (reader, fact) => {
    fact.pullerCount = requireCount(reader.count(), 'fact.pullerCount');
  },
  [makeTag(22, 'count')]: (reader, fact) => {
    fact.isDiskStalled = reader.count() !== 0;
  },
  [makeTag(86, 'count')]: (reader, fact) => {
    fact.neededTimeoutMs =
      requireCount<number>(reader.count(), 'fact.neededTimeoutMs') || undefined;
  },
  [makeTag(87, 'count')]: (reader, fact) => {
    fact.isReplaying = reader.count() !== 0;
  },
  [makeTag(88, 'count')]: (reader, fact) => {
    fact.isSavingSnapshot = reader.count() !== 0;
  },
  [makeTag(89, 'count')]: (reader, fact) => {
    fact.journalMaxBytes =
      requireCount<number>(reader.count(), 'fact.journalMaxBytes') || undefined;
  },
  [makeTag(90, 'count')]: (reader, fact) => {
    fact.journalMaxAgeMs =
      requireCount<number>(reader.count(), 'fact.journalMaxAgeMs') || undefined;
  },
  [makeTag(97, 'count')]: (reader, fact) => {
    fact.journalStart = requireCount<number>(reader.count(), 'fact.journalStart') || undefined;
  },
  [makeTag(65, 'bytes')]: (reader, fact) => {
    const { first, second } = readIntegerPair(reader, 'fact.diskRoom');
    fact.diskRoom = { roomBytes: first, isReserveLow: second !== 0 };
  },
};

const rankingReaders: FieldReaders<PartialFact> = {
  [makeTag(92, 'count')]: (reader, fact) => {
    fact.isSlow = reader.count() !== 0;
  },
  [makeTag(93, 'count')]: (reader, fact) => {
    fact.isDrained = reader.count() !== 0;
  },
  [makeTag(94, 'count')]: (reader, fact) => {
    fact.priority = requireCount<number>(reader.count(), 'fact.priority');
  },
  [makeTag(95, 'bytes')]: (reader, fact) => {
    fact.transferReason = readName(reader, 'fact.transferReason');
  },
  [makeTag(96, 'bytes')]: (reader, fact) => {
    fact.relievedLeader = readName(reader, 'fact.relievedLeader');
  },
};

export const factReaders: FieldReaders<PartialFact> = {
  ...progressReaders,
  ...electionReaders,
  ...logReaders,
  ...rankingReaders,
  [makeTag(23, 'bytes')]: (reader, fact) => {
    fact.sponsor = readName(reader, 'fact.sponsor');
  },
  [makeTag(24, 'bytes')]: (reader, fact) => {
    fact.membersHash = readName(reader, 'fact.membersHash');
  },
  [makeTag(26, 'bytes')]: (reader, fact) => {
    fact.transferee = readName(reader, 'fact.transferee');
  },
  [makeTag(27, 'count')]: (reader, fact) => {
    fact.isTransferee = reader.count() !== 0;
  },
  [makeTag(28, 'float')]: (reader, fact) => {
    fact.seenLeaseMs = requireLease(reader.float(), 'fact.seenLeaseMs');
  },
  [makeTag(29, 'bytes')]: (reader, fact) => {
    const timing = { heartbeatIntervalMs: 0, electionTimeoutMs: 0, leaseMs: 0 };
    fact.timing = readFields(reader, reader.count(), timingReaders, timing);
  },
  [makeTag(30, 'count')]: (reader, fact) => {
    fact.isRecovering = reader.count() !== 0;
  },
  [makeTag(55, 'count')]: (reader, fact) => {
    fact.divergedAt = requireCount<number>(reader.count(), 'fact.divergedAt') || undefined;
  },
  [makeTag(31, 'count')]: (reader, fact) => {
    fact.commandLevel = requireCount(reader.count(), 'fact.commandLevel');
  },
  [makeTag(32, 'bytes')]: (reader, fact) => {
    fact.note = readOpaque(reader, 'fact.note', noteMaxBytes);
  },
  [makeTag(33, 'count')]: (reader, fact) => {
    fact.memoryBudgetBytes = requireCount(reader.count(), 'fact.memoryBudgetBytes');
  },
  [makeTag(34, 'bytes')]: (reader, fact) => {
    fact.machines = readOpaque(reader, 'fact.machines', machinesMaxBytes);
  },
  [makeTag(35, 'bytes')]: (reader, fact) => {
    fact.machineNote = readOpaque(reader, 'fact.machineNote', noteMaxBytes);
  },
  [makeTag(98, 'bytes')]: (reader, fact) => {
    fact.zone = readName(reader, 'fact.zone');
  },
  [makeTag(100, 'count')]: (reader, fact) => {
    fact.isFullyConnected = reader.count() !== 0;
  },
  [makeTag(36, 'bytes')]: (reader, fact) => {
    fact.cutoffPuller = readName(reader, 'fact.cutoffPuller');
  },
  [makeTag(50, 'bytes')]: (reader, fact) => {
    fact.hashNote = readOpaque(reader, 'fact.hashNote', noteMaxBytes);
  },
};
