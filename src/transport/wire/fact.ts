import { ByteReader, MalformedBytes } from '../../common/codec/byte-reader.ts';
import { leaseMaxMs } from '../../common/types.ts';
import type { Fact, Position, Role, Timing } from '../../consensus/state/types.ts';
import { type FieldReaders, FieldWriter, readFields, tagOf } from './proto-fields.ts';
import { count, duration, MalformedMessage, name, optionalName } from './validate.ts';

/*
 * The codec for `Fact` in proto/gossip.proto. A fact is encoded once and relayed byte for byte, so
 * fields added by newer versions survive older relays.
 */

/** Roles indexed by their protobuf enum value; 0 is unspecified. */
const roles: readonly (Role | undefined)[] = [
  ...[undefined, 'fresh', 'follower', 'preCandidate', 'candidate', 'leader'],
] as const;
const noteMaxBytes = 4096;
const namesMaxBytes = 1024;

const written = new WeakMap<Fact, Buffer>();
const writer = new FieldWriter();

export function writeFact(fact: Fact): Buffer {
  const known = written.get(fact);
  if (known !== undefined) return known;
  writeStanding(fact);
  writeLog(fact);
  const { timing } = fact;
  writer.floats(29, [timing.heartbeatIntervalMs, timing.electionTimeoutMs, timing.leaseMs]);
  writer.flag(30, fact.isRecovering);
  writer.count(31, fact.commandLevel);
  writer.latin1(32, fact.note);
  writer.count(33, fact.memoryBudgetBytes);
  const bytes = writer.take();
  written.set(fact, bytes);
  return bytes;
}

function writeStanding(fact: Fact): void {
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

function writeLog(fact: Fact): void {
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
type Draft = { -readonly [Field in keyof Fact]: Fact[Field] | undefined };
/** The nested messages that have no default and must be present. */
const parts = ['seen', 'durable', 'last', 'commit', 'configId', 'timing'] as const;

/** Decodes and validates a fact. Throws a MalformedMessage if it is invalid. */
export function readFact(bytes: Uint8Array): Fact {
  const fact = read(bytes);
  name(fact.owner ?? '', 'fact.owner');
  name(fact.directoryId ?? '', 'fact.directoryId');
  if (fact.role === undefined) throw new MalformedMessage('fact.role is missing or unknown');
  for (const part of parts) {
    if (fact[part] === undefined) throw new MalformedMessage(`fact.${part} is missing`);
  }
  // Copy the bytes, so that the fact does not retain the possibly large enclosing message.
  written.set(fact as Fact, Buffer.from(bytes));
  return fact as Fact;
}

function read(bytes: Uint8Array): Draft {
  try {
    return readFields(new ByteReader(bytes), bytes.length, readers, blankFact());
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw new MalformedMessage(`fact: ${error.message}`);
  }
}

/** Initializes all fields in a fixed order, so that V8 gives every fact the same hidden class. */
const blankFact = (): Draft => ({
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
  sponsor: undefined,
  membersHash: undefined,
});

type Counts = { first: number; second: number };
const countReaders: FieldReaders<Counts> = {
  [tagOf(1, 'count')]: (value, counts) => {
    counts.first = value.count();
  },
  [tagOf(2, 'count')]: (value, counts) => {
    counts.second = value.count();
  },
};

/** Reads a nested message with two integer fields. */
function countsIn(value: ByteReader, field: string): Counts {
  const counts = readFields(value, value.count(), countReaders, { first: 0, second: 0 });
  count(counts.first, field);
  count(counts.second, field);
  return counts;
}

function positionIn(value: ByteReader, field: string): Position {
  const { first, second } = countsIn(value, field);
  return { term: first as Position['term'], index: second as Position['index'] };
}

type Times = { -readonly [Field in keyof Timing]: number };
const timeReaders: FieldReaders<Times> = {
  [tagOf(1, 'float')]: (value, times) => {
    times.heartbeatIntervalMs = duration(value.float(), 'fact.timing.heartbeatIntervalMs');
  },
  [tagOf(2, 'float')]: (value, times) => {
    times.electionTimeoutMs = duration(value.float(), 'fact.timing.electionTimeoutMs');
  },
  [tagOf(3, 'float')]: (value, times) => {
    times.leaseMs = lease(value.float(), 'fact.timing.leaseMs');
  },
};

/**
 * Validates a lease duration. Servers honour a lease even across restarts, so it must be bounded.
 */
function lease(value: number, field: string): number {
  if (duration(value, field) <= leaseMaxMs) return value;
  throw new MalformedMessage(`${field} is ${value}, more than an hour (the maximum lease)`);
}

const nameIn = <T extends string>(value: ByteReader, field: string): T | undefined =>
  optionalName<T>(value.utf8(namesMaxBytes) as T, field);

const standingReaders: FieldReaders<Draft> = {
  [tagOf(1, 'bytes')]: (value, fact) => {
    fact.owner = nameIn(value, 'fact.owner');
  },
  [tagOf(2, 'bytes')]: (value, fact) => {
    fact.directoryId = nameIn(value, 'fact.directoryId');
  },
  [tagOf(3, 'count')]: (value, fact) => {
    fact.incarnation = count(value.count(), 'fact.incarnation');
  },
  [tagOf(4, 'count')]: (value, fact) => {
    fact.sequence = count(value.count(), 'fact.sequence');
  },
  [tagOf(5, 'count')]: (value, fact) => {
    fact.term = count(value.count(), 'fact.term');
  },
  [tagOf(6, 'count')]: (value, fact) => {
    fact.role = roles[value.count()];
  },
  [tagOf(7, 'bytes')]: (value, fact) => {
    fact.leader = nameIn(value, 'fact.leader');
  },
  [tagOf(8, 'bytes')]: (value, fact) => {
    fact.vote = nameIn(value, 'fact.vote');
  },
  [tagOf(9, 'bytes')]: (value, fact) => {
    fact.support = nameIn(value, 'fact.support');
  },
  [tagOf(10, 'bytes')]: (value, fact) => {
    const { first, second } = countsIn(value, 'fact.seen');
    fact.seen = { term: first as Fact['term'], round: second };
  },
  [tagOf(11, 'float')]: (value, fact) => {
    fact.seenAgeMs = duration(value.float(), 'fact.seenAgeMs');
  },
};

const logReaders: FieldReaders<Draft> = {
  [tagOf(12, 'bytes')]: (value, fact) => {
    fact.durable = positionIn(value, 'fact.durable');
  },
  [tagOf(13, 'bytes')]: (value, fact) => {
    fact.last = positionIn(value, 'fact.last');
  },
  [tagOf(14, 'bytes')]: (value, fact) => {
    fact.commit = positionIn(value, 'fact.commit');
  },
  [tagOf(15, 'count')]: (value, fact) => {
    fact.applied = count(value.count(), 'fact.applied');
  },
  [tagOf(16, 'count')]: (value, fact) => {
    fact.firstIndex = count(value.count(), 'fact.firstIndex');
  },
  [tagOf(17, 'count')]: (value, fact) => {
    fact.logGeneration = count(value.count(), 'fact.logGeneration');
  },
  [tagOf(18, 'bytes')]: (value, fact) => {
    const { first, second } = countsIn(value, 'fact.configId');
    fact.configId = { term: first as Fact['term'], version: second };
  },
  [tagOf(19, 'bytes')]: (value, fact) => {
    fact.source = nameIn(value, 'fact.source');
  },
  [tagOf(20, 'count')]: (value, fact) => {
    fact.depth = count(value.count(), 'fact.depth');
  },
  [tagOf(21, 'count')]: (value, fact) => {
    fact.pullerCount = count(value.count(), 'fact.pullerCount');
  },
  [tagOf(22, 'count')]: (value, fact) => {
    fact.isDiskStalled = value.count() !== 0;
  },
};

const readers: FieldReaders<Draft> = {
  ...standingReaders,
  ...logReaders,
  [tagOf(23, 'bytes')]: (value, fact) => {
    fact.sponsor = nameIn(value, 'fact.sponsor');
  },
  [tagOf(24, 'bytes')]: (value, fact) => {
    fact.membersHash = nameIn(value, 'fact.membersHash');
  },
  [tagOf(25, 'float')]: (value, fact) => {
    fact.olderLeaseMs = duration(value.float(), 'fact.olderLeaseMs');
  },
  [tagOf(26, 'bytes')]: (value, fact) => {
    fact.transferee = nameIn(value, 'fact.transferee');
  },
  [tagOf(27, 'count')]: (value, fact) => {
    fact.isTransferee = value.count() !== 0;
  },
  [tagOf(28, 'float')]: (value, fact) => {
    fact.seenLeaseMs = lease(value.float(), 'fact.seenLeaseMs');
  },
  [tagOf(29, 'bytes')]: (value, fact) => {
    const times = { heartbeatIntervalMs: 0, electionTimeoutMs: 0, leaseMs: 0 };
    fact.timing = readFields(value, value.count(), timeReaders, times);
  },
  [tagOf(30, 'count')]: (value, fact) => {
    fact.isRecovering = value.count() !== 0;
  },
  [tagOf(31, 'count')]: (value, fact) => {
    fact.commandLevel = count(value.count(), 'fact.commandLevel');
  },
  [tagOf(32, 'bytes')]: (value, fact) => {
    const sizeBytes = value.count();
    if (sizeBytes > noteMaxBytes)
      throw new MalformedMessage(`fact.note has ${sizeBytes} bytes; the limit is ${noteMaxBytes}`);
    fact.note = value.latin1(sizeBytes);
  },
  [tagOf(33, 'count')]: (value, fact) => {
    fact.memoryBudgetBytes = count(value.count(), 'fact.memoryBudgetBytes');
  },
};
