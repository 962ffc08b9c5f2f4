import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import test from 'ava';
import * as fc from 'fast-check';
import { leaseMaxMs } from '../../../src/common/types.ts';
import type { Entry, Fact, MessageBody, PullBatch } from '../../../src/consensus/state/types.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { ChunkAssembler, chunkMaxBytes } from '../../../src/transport/wire/chunks.ts';
import { readFact, writeFact } from '../../../src/transport/wire/fact.ts';
import { readEnvelope, writeEnvelope } from '../../../src/transport/wire/gossip.ts';
import { readMemberChange } from '../../../src/transport/wire/members.ts';
import {
  readHeartbeatReply,
  readPullEntries,
  readPullReply,
  writeHeartbeatReply,
  writePullReply,
} from '../../../src/transport/wire/messages.ts';
import { at, fact, makeEntries } from '../../consensus/fixtures.ts';
import {
  bodies,
  fullEnvelope,
  withEachNumber,
} from '../../consensus/gossip/validation-scenarios.ts';
import { anyCount, anyEnvelope, anyFact, name, position } from './any-envelope.ts';

/* Round-trip tests through the real protobuf encoder and decoder. */

const { service } = ServerToServer;
const overWire = <Key extends 'Heartbeat' | 'PullEntries'>(
  method: Key,
  side: 'request' | 'response',
  message: object,
) =>
  side === 'request'
    ? service[method].requestDeserialize(service[method].requestSerialize(message as never))
    : service[method].responseDeserialize(service[method].responseSerialize(message as never));

const includeDirs = ['proto', 'test/transport'];
const options = { longs: Number, enums: String, defaults: true, oneofs: true, includeDirs };
const { Say } = loadSync('fact-codec.proto', options)['gossipraft.FactCodec'] as ServiceDefinition;
/** The protobuf library's codec for facts, as a reference for ours. */
const libraryCodec = {
  write: (fact: object): Buffer => Say?.requestSerialize(fact) as Buffer,
  read: (bytes: Buffer): object => Say?.requestDeserialize(bytes) as object,
};
const roleNames = {
  fresh: 'ROLE_FRESH',
  follower: 'ROLE_FOLLOWER',
  preCandidate: 'ROLE_PRE_CANDIDATE',
  candidate: 'ROLE_CANDIDATE',
  leader: 'ROLE_LEADER',
};
const toLibraryFact = ({
  role,
  note,
  machines,
  machineNote,
  hashNote,
  ...fields
}: Fact): object => ({
  ...Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)),
  role: roleNames[role],
  ...(note === undefined ? {} : { note: Buffer.from(note, 'latin1') }),
  ...(machines === undefined ? {} : { machines: Buffer.from(machines, 'latin1') }),
  ...(machineNote === undefined ? {} : { machineNote: Buffer.from(machineNote, 'latin1') }),
  ...(hashNote === undefined ? {} : { hashNote: Buffer.from(hashNote, 'latin1') }),
});

const entry = fc.record({
  index: anyCount,
  term: anyCount,
  wallMs: anyCount,
  kind: fc.constantFrom('noop', 'command'),
  payload: fc.uint8Array(),
});
const anyReply = fc.oneof(
  fc.record({
    type: fc.constant('pullBatch'),
    pullId: anyCount,
    prev: position,
    entries: fc.array(entry),
    sourceLast: position,
    path: fc.array(name),
  }),
  fc.record({
    type: fc.constant('pullRefused'),
    pullId: anyCount,
    prev: position,
    logGeneration: anyCount,
    reason: fc.constantFrom('diverged', 'tooOld', 'notServing', 'truncated'),
    sourceLast: position,
    hint: position,
  }),
) as unknown as fc.Arbitrary<Extract<MessageBody, { type: 'pullBatch' | 'pullRefused' }>>;

const plain = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_, part) =>
      part instanceof Uint8Array ? Buffer.from(part).toString('hex') : part,
    ).replaceAll(/\{"type":"Buffer","data":\[([\d,]*)\]\}/g, (_, bytes: string) =>
      JSON.stringify(Buffer.from(bytes === '' ? [] : bytes.split(',').map(Number)).toString('hex')),
    ),
  );

test('the envelope (common header) of peer messages round-trips through protobuf without losing precision in 64-bit fields', async t => {
  await fc.assert(
    fc.property(anyEnvelope, envelope => {
      const wire = overWire('Heartbeat', 'request', { envelope: writeEnvelope(envelope) });
      t.deepEqual(readEnvelope(wire.envelope as never), envelope);
    }),
    { numRuns: 200 },
  );
});

test('readFact and writeFact decode and encode gossiped server state compatibly with the protobuf library', async t => {
  await fc.assert(
    fc.property(anyFact, fact => {
      const bytes = libraryCodec.write(toLibraryFact(fact));
      t.deepEqual(readFact(bytes), fact);
      t.deepEqual(libraryCodec.read(writeFact(fact)), libraryCodec.read(bytes));
    }),
    { numRuns: 200 },
  );
});

test('decoding and re-encoding a gossiped server state preserves unknown protobuf fields from newer versions', t => {
  const unknownFields = Buffer.of(0xc2, 0x3e, 2, 1, 2, 0xc8, 0x3e, 0xff, 1, 0xcd, 0x3e, 0, 0, 0, 0);
  const bytes = Buffer.concat([writeFact(fact('n1')), unknownFields]);
  t.deepEqual(readFact(bytes), fact('n1'));
  t.deepEqual(writeFact(readFact(bytes)), bytes);
  for (let end = 0; end < bytes.length - unknownFields.length; end += 1) {
    try {
      readFact(bytes.subarray(0, end));
    } catch (error) {
      t.is((error as Error).name, 'MalformedMessage', `truncated at byte ${end}`);
    }
  }
});

const createAssembler = () => new ChunkAssembler();
/** Encodes and decodes a pull reply, and returns the messages that the puller would receive. */
const roundTrip = (reply: Extract<MessageBody, { type: 'pullBatch' | 'pullRefused' }>) => {
  const assembler = createAssembler();
  return [...writePullReply(reply)].map(part =>
    readPullReply(overWire('PullEntries', 'response', part) as never, assembler),
  );
};

test('PullEntries replies are unchanged after encoding and decoding', async t => {
  await fc.assert(
    fc.property(anyReply, reply => {
      t.deepEqual(plain(roundTrip(reply)), plain([reply]));
    }),
    { numRuns: 200 },
  );
});

test('writePullReply splits log entries of any size into messages with at most 256 KiB of payload, and readPullReply reassembles them', async t => {
  const sizes = fc.array(fc.oneof(fc.nat(2000), fc.nat(4 * chunkMaxBytes)), { maxLength: 8 });
  await fc.assert(
    fc.property(sizes, fc.nat(255), (payloadSizes, fill) => {
      const entries = payloadSizes.map((size, place) => ({
        ...(makeEntries([1], place + 8)[0] as Entry),
        payload: Buffer.alloc(size, fill + place).fill(place, size >> 1),
      }));
      const batch: PullBatch = {
        type: 'pullBatch',
        pullId: 3,
        prev: at(1, 7),
        entries,
        sourceLast: at(1, 100),
        path: [],
      };
      for (const { batch: part } of writePullReply(batch)) {
        const bytes = part?.entries?.reduce((sum, { payload }) => sum + (payload?.length ?? 0), 0);
        t.true((bytes ?? 0) <= chunkMaxBytes);
      }
      const messages = roundTrip(batch) as PullBatch[];
      const received = messages.flatMap(message => message.entries);
      t.is(received.length, entries.length);
      for (const [place, { payload, ...rest }] of entries.entries()) {
        const { payload: other, ...header } = received[place] as Entry;
        t.deepEqual(header, rest);
        t.true(payload.equals(other));
      }
      let index = 7;
      for (const { prev, entries: batchEntries, ...rest } of messages) {
        t.is(Number(prev.index), index);
        index += batchEntries.length;
        t.deepEqual(rest, { type: 'pullBatch', pullId: 3, sourceLast: at(1, 100), path: [] });
      }
    }),
    { numRuns: 40 },
  );
});

test('peer message decoders reject out-of-range numbers, unknown Raft roles and missing fields', t => {
  const readWith = (fields: object) => () =>
    readFact(libraryCodec.write({ ...toLibraryFact(fact('n1')), ...fields }));
  t.throws(readWith({ term: 2 ** 53 - 1 }), { message: /fact\.term is 9007199254740991/ });
  t.throws(readWith({ last: { term: 2 ** 60, index: 1 } }), { message: /fact: varint/ });
  t.throws(readWith({ role: 'ROLE_UNSPECIFIED' }), { message: /fact\.role/ });
  t.throws(readWith({ role: 99 }), { message: /fact\.role/ });
  t.throws(readWith({ durable: undefined }), { message: /fact\.durable is missing/ });
  t.throws(readWith({ owner: '' }), { message: /fact\.owner/ });
  t.throws(readWith({ seenAgeMs: Number.NaN }), { message: /fact\.seenAgeMs/ });
  t.throws(readWith({ seenAgeMs: -1 }), { message: /fact\.seenAgeMs/ });
  t.throws(readWith({ seenLeaseMs: leaseMaxMs + 1 }), { message: /an hour/ });
  t.throws(readWith({ note: Buffer.alloc(4097) }), { message: /fact\.note/ });
  const request = { pullId: 1, prev: null, logGeneration: 0, consumedBytes: 0, windowBytes: 0 };
  t.throws(() => readPullEntries(request as never), { message: /prev is missing/ });
  t.throws(() => readPullReply({ envelope: null } as never, createAssembler()), {
    message: /neither/,
  });
});

test('heartbeat and replication message decoders reject NaN, negative and oversized values in every numeric field', t => {
  const envelope = writeEnvelope(fullEnvelope());
  // The age of progress has no meaning in a whole envelope.
  const { progressAgeMs: _, ...whole } =
    overWire('Heartbeat', 'request', { envelope }).envelope ?? {};
  const readers: (readonly [string, unknown, (wire: never) => unknown])[] = [
    ['envelope', whole, readEnvelope],
  ];
  for (const body of bodies) {
    if (body.type === 'heartbeatReply') {
      const wire = overWire('Heartbeat', 'response', writeHeartbeatReply(body));
      readers.push([body.type, wire, readHeartbeatReply]);
    } else if (body.type === 'pullEntries') {
      const { type: _, ...fields } = body;
      readers.push([body.type, overWire('PullEntries', 'request', fields), readPullEntries]);
    } else if (body.type === 'pullBatch' || body.type === 'pullRefused') {
      const [encodedReply = {}] = writePullReply(body);
      const wire = overWire('PullEntries', 'response', encodedReply);
      readers.push([body.type, wire, read => readPullReply(read, createAssembler())]);
    }
  }
  t.is(readers.length, 5);
  for (const [name, wire, read] of readers) {
    t.notThrows(() => read(wire as never), name);
    for (const replacement of [Number.NaN, -1, 2 ** 53 - 1, 2 ** 53, Number.POSITIVE_INFINITY]) {
      for (const changed of withEachNumber(wire, replacement)) {
        t.throws(() => read(changed as never), { message: /is / }, `${name} with ${replacement}`);
      }
    }
  }
});

test('message decoders reject an unknown log entry kind, replication refusal reason or membership change type', t => {
  const entry = { index: 1, term: 1, wallMs: 1, payload: new Uint8Array() };
  const position = { term: 1, index: 1 };
  const place = { pullId: 1, prev: position, sourceLast: position };
  for (const unknown of ['UNKNOWN', 99, 0, undefined]) {
    const batch = { ...place, entries: [{ ...entry, kind: unknown }], path: [] };
    t.throws(() => readPullReply({ reply: 'batch', batch } as never, createAssembler()), {
      message: /entry\.kind/,
    });
    const refused = { ...place, logGeneration: 1, hint: position, reason: unknown };
    t.throws(() => readPullReply({ reply: 'refused', refused } as never, createAssembler()), {
      message: /reason/,
    });
    const change = { id: 'n1', change: unknown, remove: true, replaceDirectoryId: 'd' };
    t.throws(() => readMemberChange(change as never), {
      message: /unknown type of membership change/,
    });
  }
  const notRemoved = { id: 'n1', change: 'remove', remove: false };
  t.throws(() => readMemberChange(notRemoved as never), {
    message: /unknown type of membership change/,
  });
});
