import { ByteReader, MalformedBytes } from '../../common/codec/byte-reader.ts';
import { leaseMaxMs } from '../../common/types.ts';
import type { Fact, Position, Role, Timing } from '../../consensus/state/types.ts';
import { type FieldReaders, FieldWriter, makeTag, readFields } from './proto-fields.ts';
import {
  MalformedMessage,
  optionalName,
  requireCount,
  requireDuration,
  requireName,
} from './validate.ts';

/*
 * The codec for `Fact` in proto/gossip.proto: the status that one server gossips about itself. A
 * fact is encoded once and relayed byte for byte, so fields added by newer versions survive being
 * relayed by older servers.
 */

/** Roles indexed by their protobuf enum value; 0 is unspecified. */
const roles: readonly (Role | undefined)[] = [
  ...[undefined, 'fresh', 'follower', 'preCandidate', 'candidate', 'leader'],
] as const;
const noteMaxBytes = 4096;
const machinesMaxBytes = 16 * 1024;
const namesMaxBytes = 1024;

const encodedFacts = new WeakMap<Fact, Buffer>();
const writer = new FieldWriter();

export function writeFact(fact: Fact): Buffer {
  const cached = encodedFacts.get(fact);
  if (cached !== undefined) return cached;
  writeElectionFields(fact);
  writeLogFields(fact);
  const { timing } = fact;
  writer.floats(29, [timing.heartbeatIntervalMs, timing.electionTimeoutMs, timing.leaseMs]);
  writer.flag(30, fact.isRecovering);
  writer.count(31, fact.commandLevel);
  writer.latin1(32, fact.note);
  writer.count(33, fact.memoryBudgetBytes);
  writer.latin1(34, fact.machines);
  writer.latin1(35, fact.machineNote);
  const bytes = writer.take();
  encodedFacts.set(fact, bytes);
  return bytes;
}

function writeElectionFields(fact: Fact): void {
  writer.text(1, fact.owner);
  writer.text(2, fact.directoryId);
  writer.count(3, fact.incarnation);
  writer.count(4, fact.sequence);
  writer.count(5, fact.term);
  writer.count(6, roles.indexOf(fact.role));
  writer.text(7, fact.leader);
  writer.text(8, fact.vote);
  writer.text(9, fact.support);
  writer.counts(10, fact.seen.term, fact.seen.round);
  writer.float(11, fact.seenAgeMs);
}

function writeLogFields(fact: Fact): void {
  writer.counts(12, fact.durable.term, fact.durable.index);
  writer.counts(13, fact.last.term, fact.last.index);
  writer.counts(14, fact.commit.term, fact.commit.index);
  writer.count(15, fact.applied);
  writer.count(16, fact.firstIndex);
  writer.count(17, fact.logGeneration);
  writer.counts(18, fact.configId.term, fact.configId.version);
  writer.text(19, fact.source);
  writer.count(20, fact.depth);
  writer.count(21, fact.pullerCount);
  writer.flag(22, fact.isDiskStalled);
  writer.text(23, fact.sponsor);
  writer.text(24, fact.membersHash);
  writer.float(25, fact.olderLeaseMs);
  writer.text(26, fact.transferee);
  writer.flag(27, fact.isTransferee);
  writer.float(28, fact.seenLeaseMs);
}

/** A partly decoded fact, in which even required fields may be undefined. */
type PartialFact = { -readonly [Field in keyof Fact]: Fact[Field] | undefined };
/** The nested messages that have no default and must be present. */
const requiredFields = ['seen', 'durable', 'last', 'commit', 'configId', 'timing'] as const;

/** Decodes and validates a fact. Throws a MalformedMessage if it is invalid. */
export function readFact(bytes: Uint8Array): Fact {
  const fact = read(bytes);
  requireName(fact.owner ?? '', 'fact.owner');
  requireName(fact.directoryId ?? '', 'fact.directoryId');
  if (fact.role === undefined) throw new MalformedMessage('fact.role is missing or unknown');
  for (const field of requiredFields) {
    if (fact[field] === undefined) throw new MalformedMessage(`fact.${field} is missing`);
  }
  // Copy the bytes, so that the fact does not retain the possibly large enclosing message.
  encodedFacts.set(fact as Fact, Buffer.from(bytes));
  return fact as Fact;
}

function read(bytes: Uint8Array): PartialFact {
  try {
    return readFields(new ByteReader(bytes), bytes.length, readers, blankFact());
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw new MalformedMessage(`fact: ${error.message}`);
  }
}

/** Initializes all fields in a fixed order, so that V8 gives every fact the same hidden class. */
const blankFact = (): PartialFact => ({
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
  pullerCount: 0,
  isDiskStalled: false,
  isRecovering: false,
  commandLevel: 0,
  memoryBudgetBytes: 0,
  olderLeaseMs: 0,
  transferee: undefined,
  isTransferee: false,
  seenLeaseMs: 0,
  timing: undefined,
  note: undefined,
  machines: undefined,
  machineNote: undefined,
  sponsor: undefined,
  membersHash: undefined,
});

type IntegerPair = { first: number; second: number };
const countReaders: FieldReaders<IntegerPair> = {
  [makeTag(1, 'count')]: (value, counts) => {
    counts.first = value.count();
  },
  [makeTag(2, 'count')]: (value, counts) => {
    counts.second = value.count();
  },
};

/** Reads a nested message with two integer fields. */
function readIntegerPair(value: ByteReader, field: string): IntegerPair {
  const counts = readFields(value, value.count(), countReaders, { first: 0, second: 0 });
  requireCount(counts.first, field);
  requireCount(counts.second, field);
  return counts;
}

function readPosition(value: ByteReader, field: string): Position {
  const { first, second } = readIntegerPair(value, field);
  return { term: first as Position['term'], index: second as Position['index'] };
}

type Times = { -readonly [Field in keyof Timing]: number };
const timeReaders: FieldReaders<Times> = {
  [makeTag(1, 'float')]: (value, times) => {
    times.heartbeatIntervalMs = requireDuration(value.float(), 'fact.timing.heartbeatIntervalMs');
  },
  [makeTag(2, 'float')]: (value, times) => {
    times.electionTimeoutMs = requireDuration(value.float(), 'fact.timing.electionTimeoutMs');
  },
  [makeTag(3, 'float')]: (value, times) => {
    times.leaseMs = requireLease(value.float(), 'fact.timing.leaseMs');
  },
};

/**
 * Validates a lease duration. Servers honour a lease even across restarts, so it must be bounded.
 */
function requireLease(value: number, field: string): number {
  if (requireDuration(value, field) <= leaseMaxMs) return value;
  throw new MalformedMessage(`${field} is ${value}, more than an hour (the maximum lease)`);
}

const readName = <T extends string>(value: ByteReader, field: string): T | undefined =>
  optionalName<T>(value.utf8(namesMaxBytes) as T, field);

function readOpaque(value: ByteReader, field: string, maxBytes: number): string {
  const sizeBytes = value.count();
  if (sizeBytes <= maxBytes) return value.latin1(sizeBytes);
  throw new MalformedMessage(`${field} has ${sizeBytes} bytes; the limit is ${maxBytes}`);
}

const electionReaders: FieldReaders<PartialFact> = {
  [makeTag(1, 'bytes')]: (value, fact) => {
    fact.owner = readName(value, 'fact.owner');
  },
  [makeTag(2, 'bytes')]: (value, fact) => {
    fact.directoryId = readName(value, 'fact.directoryId');
  },
  [makeTag(3, 'count')]: (value, fact) => {
    fact.incarnation = requireCount(value.count(), 'fact.incarnation');
  },
  [makeTag(4, 'count')]: (value, fact) => {
    fact.sequence = requireCount(value.count(), 'fact.sequence');
  },
  [makeTag(5, 'count')]: (value, fact) => {
    fact.term = requireCount(value.count(), 'fact.term');
  },
  [makeTag(6, 'count')]: (value, fact) => {
    fact.role = roles[value.count()];
  },
  [makeTag(7, 'bytes')]: (value, fact) => {
    fact.leader = readName(value, 'fact.leader');
  },
  [makeTag(8, 'bytes')]: (value, fact) => {
    fact.vote = readName(value, 'fact.vote');
  },
  [makeTag(9, 'bytes')]: (value, fact) => {
    fact.support = readName(value, 'fact.support');
  },
  [makeTag(10, 'bytes')]: (value, fact) => {
    const { first, second } = readIntegerPair(value, 'fact.seen');
    fact.seen = { term: first as Fact['term'], round: second };
  },
  [makeTag(11, 'float')]: (value, fact) => {
    fact.seenAgeMs = requireDuration(value.float(), 'fact.seenAgeMs');
  },
};

const logReaders: FieldReaders<PartialFact> = {
  [makeTag(12, 'bytes')]: (value, fact) => {
    fact.durable = readPosition(value, 'fact.durable');
  },
  [makeTag(13, 'bytes')]: (value, fact) => {
    fact.last = readPosition(value, 'fact.last');
  },
  [makeTag(14, 'bytes')]: (value, fact) => {
    fact.commit = readPosition(value, 'fact.commit');
  },
  [makeTag(15, 'count')]: (value, fact) => {
    fact.applied = requireCount(value.count(), 'fact.applied');
  },
  [makeTag(16, 'count')]: (value, fact) => {
    fact.firstIndex = requireCount(value.count(), 'fact.firstIndex');
  },
  [makeTag(17, 'count')]: (value, fact) => {
    fact.logGeneration = requireCount(value.count(), 'fact.logGeneration');
  },
  [makeTag(18, 'bytes')]: (value, fact) => {
    const { first, second } = readIntegerPair(value, 'fact.configId');
    fact.configId = { term: first as Fact['term'], version: second };
  },
  [makeTag(19, 'bytes')]: (value, fact) => {
    fact.source = readName(value, 'fact.source');
  },
  [makeTag(20, 'count')]: (value, fact) => {
    fact.depth = requireCount(value.count(), 'fact.depth');
  },
  [makeTag(21, 'count')]: (value, fact) => {
    fact.pullerCount = requireCount(value.count(), 'fact.pullerCount');
  },
  [makeTag(22, 'count')]: (value, fact) => {
    fact.isDiskStalled = value.count() !== 0;
  },
};

const readers: FieldReaders<PartialFact> = {
  ...electionReaders,
  ...logReaders,
  [makeTag(23, 'bytes')]: (value, fact) => {
    fact.sponsor = readName(value, 'fact.sponsor');
  },
  [makeTag(24, 'bytes')]: (value, fact) => {
    fact.membersHash = readName(value, 'fact.membersHash');
  },
  [makeTag(25, 'float')]: (value, fact) => {
    fact.olderLeaseMs = requireDuration(value.float(), 'fact.olderLeaseMs');
  },
  [makeTag(26, 'bytes')]: (value, fact) => {
    fact.transferee = readName(value, 'fact.transferee');
  },
  [makeTag(27, 'count')]: (value, fact) => {
    fact.isTransferee = value.count() !== 0;
  },
  [makeTag(28, 'float')]: (value, fact) => {
    fact.seenLeaseMs = requireLease(value.float(), 'fact.seenLeaseMs');
  },
  [makeTag(29, 'bytes')]: (value, fact) => {
    const times = { heartbeatIntervalMs: 0, electionTimeoutMs: 0, leaseMs: 0 };
    fact.timing = readFields(value, value.count(), timeReaders, times);
  },
  [makeTag(30, 'count')]: (value, fact) => {
    fact.isRecovering = value.count() !== 0;
  },
  [makeTag(31, 'count')]: (value, fact) => {
    fact.commandLevel = requireCount(value.count(), 'fact.commandLevel');
  },
  [makeTag(32, 'bytes')]: (value, fact) => {
    fact.note = readOpaque(value, 'fact.note', noteMaxBytes);
  },
  [makeTag(33, 'count')]: (value, fact) => {
    fact.memoryBudgetBytes = requireCount(value.count(), 'fact.memoryBudgetBytes');
  },
  [makeTag(34, 'bytes')]: (value, fact) => {
    fact.machines = readOpaque(value, 'fact.machines', machinesMaxBytes);
  },
  [makeTag(35, 'bytes')]: (value, fact) => {
    fact.machineNote = readOpaque(value, 'fact.machineNote', noteMaxBytes);
  },
};
