import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { Envelope, Fact } from '../../../src/consensus/state/types.ts';
import { ServerToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import { EnvelopeReader, EnvelopeWriter } from '../../../src/transport/wire/envelope-stream.ts';
import { readFact, writeFact, writeProgress } from '../../../src/transport/wire/fact.ts';
import { at, fact, makeMessage } from '../../consensus/fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';
import { anyEnvelope, anyFact } from './any-envelope.ts';

const { requestSerialize, requestDeserialize } = ServerToServer.service.Heartbeat;
const accept = (): void => undefined;
const decode = (envelope: object) => requestDeserialize(requestSerialize({ envelope })).envelope;

/** Returns a function that sends the next envelope of a stream. */
function openStream() {
  const [writer, reader] = [new EnvelopeWriter(), new EnvelopeReader()];
  return (envelope: Envelope) => {
    const wire = writer.write(envelope);
    const sizeBytes = requestSerialize({ envelope: wire }).length;
    return { received: reader.read(decode(wire) as never, accept), sizeBytes };
  };
}

const withFact = (own: Fact): Envelope => makeMessage({ type: 'requestVote' }, [own]).envelope;

/** Changes a few fields of the sender's fact, and sometimes one of the header. */
const anyChange = fc.record({
  other: anyEnvelope,
  otherFact: anyFact,
  factFields: fc.subarray(Object.keys(fact('n1')), { maxLength: 2 }),
  headerField: fc.option(
    fc.constantFrom('clusterId', 'clusterName', 'from', 'fromDirectoryId', 'to', 'term'),
    { freq: 2, nil: undefined },
  ),
  isCleared: fc.boolean(),
  ageMs: fc.nat(3),
});

export const envelopeStreamCases: readonly Case[] = [
  {
    title:
      'a stream delivers each envelope whole, whichever fields change, and its facts can be relayed',
    async run() {
      const blank = fact('n1', { seenAgeMs: 0, olderLeaseMs: 0, durable: at(0, 0) });
      const property = fc.property(
        anyFact,
        fc.array(anyChange, { minLength: 8 }),
        (first, changes) => {
          const send = openStream();
          let [own, envelope] = [first, withFact(first)];
          for (const { other, otherFact, factFields, headerField, isCleared, ageMs } of changes) {
            for (const field of factFields as (keyof Fact)[])
              own = { ...own, [field]: (isCleared ? blank : otherFact)[field] };
            envelope = {
              ...envelope,
              ...(headerField && { [headerField]: other[headerField] }),
              ...{ digest: other.digest, config: other.config },
              facts: [{ fact: own, ageMs }, ...other.facts.slice(0, 1)],
            };
            const { received } = send(envelope);
            const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));
            assert.deepEqual(plain(received), plain(envelope));
            const relayed = readFact(writeFact(received.facts[0]?.fact as Fact));
            assert.deepEqual(plain(relayed), plain(own));
          }
        },
      );
      await fc.assert(property, { numRuns: 300, seed: 1 });
    },
  },
  {
    title: 'a new position takes under 30 bytes',
    run() {
      const send = openStream();
      send(withFact(fact('n1')));
      const { sizeBytes } = send(withFact(fact('n1', { sequence: 2, durable: at(1, 70_000) })));
      assert.ok(sizeBytes < 30, String(sizeBytes));
    },
  },
  {
    title: 'a fact that was rebuilt from progress is relayed with the fields of a newer release',
    run() {
      const unknownField = Buffer.of(0xc2, 0x3e, 2, 1, 2);
      const send = openStream();
      const first = readFact(Buffer.concat([writeFact(fact('n1')), unknownField]));
      send(withFact(first));
      send(withFact({ ...first, sequence: 8 }));
      const { received } = send(withFact({ ...first, sequence: 9 }));
      const bytes = writeFact(received.facts[0]?.fact as Fact);
      assert.ok(bytes.includes(unknownField));
      assert.equal(readFact(bytes).sequence, 9);
    },
  },
  {
    title: 'progress needs an accepted fact before it, and cannot change other fields',
    run() {
      const progress = decode({ progress: writeProgress(fact('n1'), undefined) }) as never;
      const reader = new EnvelopeReader();
      assert.throws(() => reader.read(progress, accept), /no fact precedes it/);
      const whole = decode(new EnvelopeWriter().write(withFact(fact('n1')))) as never;
      const reject = (): never => assert.fail('another cluster');
      for (const wire of [whole, progress])
        assert.throws(() => reader.read(wire, reject), /another cluster/);
      reader.read(whole, accept);
      const forged = decode({ progress: writeFact(fact('n2', { term: 9, sequence: 5 })) }) as never;
      assert.deepEqual(reader.read(forged, accept).facts[0]?.fact, fact('n1', { sequence: 5 }));
      const invalid = decode({ progress: Buffer.alloc(0), progressAgeMs: -1 }) as never;
      assert.throws(() => reader.read(invalid, accept), /progressAgeMs is -1/);
    },
  },
];
