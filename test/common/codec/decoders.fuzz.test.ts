import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import test from 'ava';
import * as fc from 'fast-check';
import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { scanJson, scanJsonInSteps } from '../../../src/common/codec/scan-json.ts';
import { splitJsonArray } from '../../../src/common/codec/split-json-array.ts';
import { readStoredBatch, splitValidBatch } from '../../../src/common/codec/stored-json.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { decodeCommand, encodeCommand } from '../../../src/machines/runtime/command.ts';
import { formatLegacyCommand } from '../../../src/machines/runtime/legacy/old-text.ts';
import { stateLimits } from '../../../src/machines/runtime/replicated-state.ts';
import { decodeResult, encodeResult } from '../../../src/machines/runtime/result.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { decodeRecord, encodeEntry, recordBytes } from '../../../src/storage/log/record.ts';
import { readFact, writeFact } from '../../../src/transport/wire/fact.ts';
import { MalformedMessage } from '../../../src/transport/wire/validate.ts';
import { fact } from '../../consensus/fixtures.ts';
import { addJobOperation, putKey } from '../../fixtures/commands.ts';
import { loadOldLogs } from '../../fixtures/old-logs.ts';
import { readTransactions } from '../../fixtures/read-transactions.ts';
import { generateCommand, generateResult } from '../../machines/runtime/generators.ts';
import {
  acquire,
  append,
  captureRecords,
  LogHarness,
  restoreState,
} from '../../machines/runtime/log-harness.ts';
import { forEachSeed, mutateBytes } from './mutate-bytes.ts';

function fuzz(
  title: string,
  runs: number,
  corpus: readonly Uint8Array[],
  check: (bytes: Buffer, index: number) => void,
): void {
  test(title, t => {
    t.notThrows(() =>
      forEachSeed(runs, seed => {
        const index = seed % corpus.length;
        check(mutateBytes(corpus[index] ?? assert.fail('empty corpus'), new Random(seed)), index);
      }),
    );
  });
}

/** The decoded value, or undefined if the decoder throws its documented error. */
function tryDecode<Value>(decode: () => Value, expected: new () => Error): Value | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof expected) return undefined;
    throw error;
  }
}

const parse = (bytes: Uint8Array): unknown =>
  isUtf8(bytes)
    ? tryDecode(() => JSON.parse(Buffer.from(bytes).toString()), SyntaxError)
    : undefined;
const arrays = fc.array(fc.jsonValue({ maxDepth: 2 }), { maxLength: 3 });
const documents = [
  ...(await fc.sample(arrays, { seed: 1, numRuns: 12 })).map(value => JSON.stringify(value)),
  '["ü€😀\u0800\ud7ff\u{10ffff}"]',
  ' [ {"a" : [ ]} , { } ]\n',
  '[-0.5e+10,0,1E2,true,false,null]',
  '{"a":"\\u00e9\\n\\\\","b":{}}',
  `["${'x\\"'.repeat(15)}",{}]`,
  '10',
  ' [{"a":[{}]} , [1],{}] ',
].map(text => Buffer.from(text));

fuzz(
  'scanJson and splitJsonArray agree with JSON.parse on the validity and elements of randomly mutated JSON',
  10_000,
  documents,
  bytes => {
    const value = parse(bytes);
    const scan = scanJson(bytes);
    assert.equal(scan.isValid, value !== undefined);
    const isBatch =
      Array.isArray(value) && value.length > 0 && value.every(element => element instanceof Object);
    assert.deepEqual(splitValidBatch(bytes), isBatch ? splitJsonArray(bytes) : undefined);
    if (!scan.isValid) return;
    assert.equal(scan.isArray, Array.isArray(value));
    if (!Array.isArray(value)) return;
    assert.equal(scan.elementCount, value.length);
    assert.equal(
      scan.firstNonObject ?? -1,
      value.findIndex(element => !JSON.stringify(element).startsWith('{')),
    );
    assert.deepEqual(splitJsonArray(bytes).map(parse), value);
  },
);

test('scanJson agrees with JSON.parse for every byte at every position of plain members', t => {
  const members = '"name":"a value","n":-1.5,"é":"a\\"b","":true,';
  const original = Buffer.from(`[{"a":0,${members}"z":"${'z'.repeat(128)}"}]`);
  const mismatches: string[] = [];
  for (let offset = 8; offset < 10 + members.length; offset += 1) {
    for (let byte = 0; byte < 256; byte += 1) {
      const bytes = Buffer.from(original).fill(byte, offset, offset + 1);
      if (scanJson(bytes).isValid !== (parse(bytes) !== undefined))
        mismatches.push(`${byte} at ${offset}`);
    }
  }
  t.true(scanJson(original).isValid);
  t.deepEqual(mismatches, []);
});

test('scanJsonInSteps pauses in a large text, and agrees with JSON.parse', t => {
  const elements = '{"a":[1,{"b":"c"}], "d":null},'.repeat(20_000);
  for (const end of ['{}]', '7]', ']', '{"a"}]', '{}] x']) {
    const bytes = Buffer.from(`[${elements}${end}`);
    const value = parse(bytes) as unknown[] | undefined;
    t.like(runToEnd(scanJsonInSteps(bytes)), {
      isValid: value !== undefined,
      elementCount: value?.length,
    });
    t.is([...scanJsonInSteps(bytes)].length, 4);
  }
});

test('scanJson accepts arrays nested 100,000 levels deep without overflowing the call stack', t => {
  const depth = 100_000;
  t.like(scanJson(Buffer.from('['.repeat(depth) + ']'.repeat(depth))), { isValid: true, depth });
});

function unwrap(element: Uint8Array): Uint8Array {
  const value = parse(element) as { malformed?: string; malformed_base64?: string } | null;
  assert.notEqual(value, undefined);
  if (value?.malformed !== undefined) return Buffer.from(value.malformed);
  return value?.malformed_base64 ? Buffer.from(value.malformed_base64, 'base64') : element;
}

fuzz(
  'readStoredBatch returns valid JSON for every element of a randomly corrupted JSON array, without losing content',
  4000,
  documents,
  bytes => {
    const elements = readStoredBatch(bytes);
    assert.equal(elements.length, splitJsonArray(bytes).length);
    // Skip empty batches: every release rejected them, so they cannot occur in stored data.
    if (elements.length === 0) return;
    const content = (data: Buffer): string => data.toString('latin1').replace(/[[\], \t\r\n]/g, '');
    assert.equal(content(Buffer.concat(elements.map(unwrap))), content(bytes));
  },
);

const commands = Array.from({ length: 24 }, (_, seed) => encodeCommand(generateCommand(seed)));
fuzz(
  'decodeCommand either rejects randomly corrupted bytes or returns a command that encodes to the same bytes',
  1500,
  commands,
  bytes => {
    const command = tryDecode(() => decodeCommand(bytes), MalformedBytes);
    if (command !== undefined) assert.deepEqual(encodeCommand(command), bytes);
    const admitted = tryDecode(() => readTransactions([bytes]), MalformedMessage);
    if (admitted !== undefined) assert.deepEqual(admitted, [command]);
  },
);

const results = Array.from({ length: 24 }, (_, seed) => encodeResult(generateResult(seed)));
fuzz(
  'decodeResult either rejects randomly corrupted bytes or returns a command result that encodes to the same bytes',
  1500,
  results,
  bytes => {
    const result = tryDecode(() => decodeResult(bytes), MalformedBytes);
    if (result !== undefined) assert.deepEqual(encodeResult(result), bytes);
  },
);

const oldCommands = loadOldLogs()[0]?.entries.map(({ payload }) => payload) ?? [];
fuzz(
  'formatLegacyCommand returns non-empty text for randomly corrupted log commands written by release 0.1.0',
  1500,
  oldCommands,
  bytes => {
    assert.notEqual(formatLegacyCommand(bytes), '');
  },
);

fuzz(
  'readFact either rejects a randomly corrupted record of gossiped server state or returns one that can be encoded and read again',
  3000,
  [writeFact(fact('n0'))],
  bytes => {
    const read = tryDecode(() => readFact(bytes), MalformedMessage);
    if (read !== undefined) assert.equal(readFact(writeFact({ ...read })).owner, read.owner);
  },
);

const entry = {
  index: 7,
  term: 2,
  wallMs: 5,
  kind: 'command',
  payload: documents[0],
} as unknown as Entry;
const record = Buffer.alloc(recordBytes(entry));
encodeEntry(record, 0, entry, { previousCrc: 1, durableBefore: 6 });
fuzz(
  'decodeRecord either rejects a randomly corrupted Raft log record or returns the original entry',
  3000,
  [record],
  bytes => {
    const read = decodeRecord(bytes, 0);
    if (read !== undefined) assert.deepEqual(read, decodeRecord(record, 0));
  },
);

const log = new LogHarness();
log.open();
log.run({ type: 'raiseLevel', level: stateLimits.supportedLevel });
log.do(putKey('a', '1'), putKey('b', '2', 1000), acquire('lock', 'me'), append('batch'));
log.transact(
  { success: [addJobOperation('1'), addJobOperation('2'), putKey('a', '3')] },
  { key: 'k', fingerprint: '' },
);
const records = captureRecords(log.state);
fuzz(
  'restoring a snapshot with one randomly corrupted record either succeeds or throws MalformedBytes, never another error',
  1000,
  records,
  (bytes, index) => {
    tryDecode(() => restoreState(records.with(index, bytes), log.state), MalformedBytes);
  },
);
