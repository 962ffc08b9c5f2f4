import test from 'ava';
import * as fc from 'fast-check';
import { encodeUtf8, toByteString } from '../../../src/common/codec/byte-string.ts';
import { quoteToken } from '../../../src/common/tokenize.ts';
import {
  formatCommand,
  formatTransaction,
} from '../../../src/machines/runtime/encoding/command-text.ts';
import {
  parseCommandLine,
  UnreadableLine,
} from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { putKey } from '../../fixtures/commands.ts';
import { acquire, append } from './log-harness.ts';

const key = fc
  .oneof(
    fc.string({ minLength: 1, maxLength: 20 }).map(encodeUtf8),
    fc.uint8Array({ minLength: 1, maxLength: 20 }).map(toByteString),
  )
  .filter(bytes => !bytes.startsWith('\0'));
const value = fc.uint8Array({ maxLength: 50 }).map(toByteString);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({
    op: fc.constant('keys.put' as const),
    key,
    value: fc.oneof(value, fc.string().map(encodeUtf8)),
    type: fc.constantFrom('text/plain', 'application/json; charset="x"'),
    ttlMs: fc.option(fc.integer({ min: 1, max: 1e9 }), { nil: undefined }),
    lease: fc.constant(undefined),
    wantsPrevious: fc.constant(false),
  }),
  key.map(start => ({
    op: 'keys.delete' as const,
    start,
    end: `${start}\0` as typeof start,
    wantsPrevious: false,
  })),
  fc.record({
    op: fc.constant('keys.delete' as const),
    start: key,
    end: key,
    wantsPrevious: fc.constant(false),
  }),
  fc.record({ op: fc.constant('keys.add' as const), key, by: fc.integer() }),
);
const formatLine = (transaction: Transaction): string => {
  const item = { sequence: 1, idempotency: undefined, transaction };
  const command = { type: 'transact', session: 1, ackedBelow: 1, items: [item] } as const;
  const [line] = formatCommand(command);
  return `${line} 7`;
};
const toTransaction = (...success: Operation[]): Transaction => ({
  compare: [],
  success,
  failure: [],
});

test('a key-value transaction formats to one line of the text log (logs.txt) and parses back to the same transaction', async t => {
  const property = fc.property(fc.array(operation, { minLength: 1, maxLength: 3 }), operations => {
    const line = formatLine(toTransaction(...operations));
    t.notRegex(line, /[\n\r]/);
    const restored = parseCommandLine(line);
    if (restored?.type !== 'transact') t.fail(line);
    else t.deepEqual(restored.transaction, toTransaction(...operations), line);
  });
  await fc.assert(property);
});

test('JSON appended to the journal is byte-identical after being formatted as a text log (logs.txt) line and parsed back', async t => {
  const property = fc.property(fc.json(), text => {
    const data = Buffer.from(`[{"a":${text}}]`);
    const put = { op: 'journal.append', batchId: 'b', count: 1, data } as const;
    const restored = parseCommandLine(formatLine(toTransaction(put)));
    if (restored?.type !== 'putAll') t.fail(text);
    else t.is(Buffer.from(restored.data).toString(), data.toString());
    // Numbers must also keep all their digits inside a TXN line.
    const batched = parseCommandLine(formatLine(toTransaction(put, append('c'))));
    if (batched?.type !== 'transact') return t.fail(text);
    const [first] = batched.transaction.success;
    if (first?.op !== 'journal.append') return t.fail(text);
    t.is(Buffer.from(first.data).toString(), data.toString());
  });
  await fc.assert(property);
});

test('formatCommand returns one line of text per transaction when a log entry contains several transactions', t => {
  const items = [toTransaction(append('a')), toTransaction(acquire('l', 'x')), toTransaction()].map(
    (transaction, sequence) => ({
      ...{ sequence, idempotency: undefined },
      transaction,
    }),
  );
  const lines = formatCommand({ type: 'transact', session: 1, ackedBelow: 1, items });
  t.is(lines.length, 3);
  t.is(lines[0], 'PUT_ALL [{}]');
  t.regex(lines[1] ?? '', /^ACQUIRE l x/);
  t.regex(lines[2] ?? '', /^TXN /);
  t.deepEqual(formatCommand({ type: 'raiseLevel', level: 2 }), ['LEVEL 2']);
  t.deepEqual(formatCommand({ type: 'openSession', nonce: 'n' }), ['SESSION']);
  const tick = { type: 'tick', idempotencyMaxBytes: 1, operations: [append('a')] } as const;
  t.deepEqual(formatCommand(tick), ['TICK', 'PUT_ALL [{}]']);
});

test('parseCommandLine ignores the "&" prefix, which marks a line as part of the same log entry as the previous line', t => {
  t.deepEqual(parseCommandLine('& INCR a 1 7'), parseCommandLine('INCR a 1 7'));
});

test('a logs.txt TXN line written by version 0.1 is parsed into the current transaction format', t => {
  const parts = {
    compare: [
      { what: 'version', key: 'a', is: '=', number: 0 },
      { what: 'value', key: 'b', is: '!=', value: 'x' },
      { what: 'token', lock: 'l', token: 7 },
    ],
    success: [
      { op: 'guard', lock: 'l', token: 7 },
      { op: 'set', key: 'a', value: 'two words', type: 'text/plain', ttlMs: 5 },
      { op: 'delete', key: 'c' },
      { op: 'append', batchId: 'b', count: 1, data: '[{"n":12345678901234567890}]' },
    ],
    failure: [
      { op: 'look', key: 'a' },
      { op: 'add', key: 'n', by: -5 },
      { op: 'get', key: 'a' },
    ],
  };
  const read = parseCommandLine(`TXN ${quoteToken(JSON.stringify(parts))} 3`);
  const range = (key: string) => ({ start: key, end: `${key}\0` });
  const data = Uint8Array.from(Buffer.from('[{"n":12345678901234567890}]'));
  t.deepEqual(read as unknown, {
    type: 'transact',
    transaction: {
      compare: [
        { on: 'keys.version', ...range('a'), is: '=', number: 0 },
        { on: 'keys.value', ...range('b'), is: '!=', value: 'x' },
      ],
      success: [
        { ...putKey('a', 'two words'), ttlMs: 5 },
        { op: 'keys.delete', ...range('c'), wantsPrevious: false },
        { op: 'journal.append', batchId: 'b', count: 1, data },
      ],
      failure: [
        { op: 'keys.range', ...range('a'), limit: 1, withValues: false },
        { op: 'keys.add', key: 'n', by: -5 },
        { op: 'keys.range', ...range('a'), limit: 1, withValues: false },
      ],
    },
  });
});

test("parseCommandLine drops a transaction's fencing token checks and its puts attached to a lease, and keeps the other writes", t => {
  const guard = { op: 'keys.guard', lock: 'l', token: 7 } as const;
  const tokenCondition = { on: 'keys.token', lock: 'l', token: 7 } as const;
  const leasedPut = { ...putKey('gone', 'with its lease'), lease: 3 } as Operation;
  const transaction = {
    compare: [tokenCondition],
    success: [guard, putKey('a', '1'), leasedPut],
    failure: [],
  };
  const read = parseCommandLine(`${formatTransaction(transaction)} 3`);
  const plainTransaction = { compare: [], success: [putKey('a', '1')], failure: [] };
  t.deepEqual(read, { type: 'transact', transaction: plainTransaction });
});

test('parseCommandLine returns undefined for lines such as NO-OP, SESSION and REFUSED, and throws UnreadableLine for malformed lines', t => {
  for (const line of [
    'NO-OP 1',
    'SESSION 1',
    'LEVEL 2 1',
    'TICK 1',
    'REPEATED INCR a 1 2',
    'REFUSED INCR a 1 2',
    'ACQUIRE l x 100 1',
    'GRANT 5 1',
    'JOBS ADD mail/welcome 1',
  ]) {
    t.is(parseCommandLine(line), undefined, line);
  }
  for (const line of [
    'SET a b',
    'FLY a 1',
    'SET a "b 1',
    'INCR a x 1',
    'TXN {} 1',
    'TXN [] 1',
    'TXN null 1',
    'TXN "{" 1',
    'SET 1',
  ]) {
    t.throws(() => parseCommandLine(line), { instanceOf: UnreadableLine }, line);
  }
});

test('a comparison with a number survives the text form', t => {
  const bounds = { start: encodeUtf8('a'), end: encodeUtf8('b') };
  const transaction = {
    compare: [{ on: 'keys.number', ...bounds, is: '>', number: -1.5 } as const],
    success: [{ op: 'keys.add', key: bounds.start, by: 1 } as const],
    failure: [],
  };
  t.like(parseCommandLine(`${formatTransaction(transaction)} 1`), { transaction });
});
