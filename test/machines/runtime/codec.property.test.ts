import test from 'ava';
import * as fc from 'fast-check';
import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import type { Codec } from '../../../src/common/codec/codec.ts';
import {
  type Command,
  decodeCommand,
  encodeCommand,
  encodeRequest,
  encodeTransact,
  transactionsPerEntryMax,
} from '../../../src/machines/runtime/command.ts';
import { decodeResult, encodeResult, resultCodec } from '../../../src/machines/runtime/result.ts';
import { operationsMax } from '../../../src/machines/runtime/transaction.ts';
import { checkCanonical, checkRoundTrip } from '../../common/codec/codec-check.ts';
import {
  changes,
  conditions,
  generateCommand,
  generateOperations,
  generateResult,
  type NamedCodec,
  operationResults,
  operations,
  queries,
  queryResults,
  rows,
} from './generators.ts';

const seeds = fc.nat({ max: 1e6 });
const codecsByKind: Readonly<Record<string, readonly NamedCodec[]>> = {
  operation: operations,
  answer: operationResults,
  condition: conditions,
  query: queries,
  'query result': queryResults,
  'watch filter and event': changes,
  'snapshot row': rows,
};

for (const [kind, list] of Object.entries(codecsByKind)) {
  test(`every state machine ${kind} codec round-trips random values and accepts only one encoding of each value`, async t => {
    t.true(list.length >= 2);
    for (const { name, shape } of list) {
      const property = fc.property(seeds, seed => {
        t.is(checkRoundTrip(shape, seed), undefined, name);
      });
      await fc.assert(property, { numRuns: 12 });
    }
  });
}

/** Wraps the command encoding as a codec, so that the same checks apply. */
const commandCodec: Codec<unknown> = {
  write: (writer, command) => writer.raw(encodeCommand(command as Command)),
  read: reader => decodeCommand(reader.raw(reader.remainingBytes)),
};

const flipBits = (bytes: Buffer, offset: number, mask: number): Buffer => {
  const copy = Buffer.from(bytes);
  copy[offset] = (copy[offset] ?? 0) ^ mask;
  return copy;
};

test('a bit-flipped or truncated log command or result is either rejected or decodes to a value that encodes to the same bytes', async t => {
  const kinds = [
    { shape: commandCodec, of: (seed: number) => encodeCommand(generateCommand(seed)) },
    {
      shape: resultCodec as Codec<unknown>,
      of: (seed: number) => encodeResult(generateResult(seed)),
    },
  ];
  for (const { shape, of } of kinds) {
    const property = fc.property(
      seeds,
      fc.nat(),
      fc.integer({ min: 1, max: 255 }),
      (seed, at, mask) => {
        const bytes = of(seed);
        t.is(checkCanonical(shape, bytes), undefined);
        const offset = at % bytes.length;
        t.is(checkCanonical(shape, flipBits(bytes, offset, mask)), undefined);
        t.is(checkCanonical(shape, bytes.subarray(0, offset)), undefined);
      },
    );
    await fc.assert(property, { numRuns: 1500 });
  }
});

test('random log commands and their results encode to the same bytes after being decoded', async t => {
  const property = fc.property(seeds, seed => {
    const command = generateCommand(seed);
    t.deepEqual(encodeCommand(decodeCommand(encodeCommand(command))), encodeCommand(command));
    t.is(decodeCommand(encodeCommand(command)).type, command.type);
    const result = generateResult(seed);
    t.is(decodeResult(encodeResult(result)).type, result.type);
    t.deepEqual(encodeResult(decodeResult(encodeResult(result))), encodeResult(result));
  });
  await fc.assert(property, { numRuns: 300 });
});

test('decodeCommand rejects a truncated command', async t => {
  const property = fc.property(seeds, seed => {
    const bytes = encodeCommand(generateCommand(seed));
    for (let length = 0; length < Math.min(bytes.length, 400); length += 1) {
      t.throws(() => decodeCommand(bytes.subarray(0, length)), { instanceOf: MalformedBytes });
    }
  });
  await fc.assert(property, { numRuns: 50 });
});

test('decoding random bytes as a log command or a result either succeeds or reports malformed input', async t => {
  const head = fc.constantFrom([], [1], [2], [3], [4], [4, 1, 1, 1], [4, 1, 1, 1, 1, 0]);
  const property = fc.property(head, fc.uint8Array({ maxLength: 80 }), (begin, rest) => {
    const bytes = Buffer.from([...begin, ...rest]);
    t.is(checkCanonical(commandCodec, bytes), undefined);
    t.is(checkCanonical(resultCodec as Codec<unknown>, bytes), undefined);
  });
  await fc.assert(property, { numRuns: 3000 });
});

test('encodeTransact with pre-encoded requests produces the same bytes as encodeCommand', async t => {
  const property = fc.property(seeds, seed => {
    const command = generateCommand(8 * seed + 5);
    if (command.type !== 'transact') return t.fail();
    const items = command.items.map(({ sequence, ...request }) => ({
      sequence,
      request: encodeRequest(request),
    }));
    t.deepEqual(encodeTransact(command, items), encodeCommand(command));
  });
  await fc.assert(property, { numRuns: 100 });
});

test('encodeCommand throws RangeError for too many operations in a transaction or too many transactions in a log entry', t => {
  const operation = generateOperations(1, 1)[0];
  if (operation === undefined) return t.fail();
  const transact = (count: number, items = 1) =>
    encodeCommand({
      type: 'transact',
      session: 1,
      ackedBelow: 1,
      items: Array.from({ length: items }, (_, sequence) => ({
        sequence,
        idempotency: undefined,
        transaction: {
          compare: [],
          success: Array.from({ length: count }, () => operation),
          failure: [operation],
        },
      })),
    });
  t.notThrows(() => decodeCommand(transact(operationsMax - 1)));
  t.throws(() => transact(operationsMax), { instanceOf: RangeError });
  t.notThrows(() => decodeCommand(transact(1, transactionsPerEntryMax)));
  t.throws(() => transact(1, transactionsPerEntryMax + 1), { instanceOf: RangeError });
});
