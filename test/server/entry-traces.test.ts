import test from 'ava';
import { withTrace } from '../../src/api/journal/append-operation.ts';
import { decodeBatch, encodeBatchHeader } from '../../src/formats/journal-batch.ts';
import { singleOperation } from '../../src/machines/runtime/transaction.ts';
import { validateTransaction } from '../../src/server/validation/transaction.ts';

const data = Buffer.from('[{}]');

test('a leader accepts only a trace context that it can copy into a page of entries', t => {
  const append = { op: 'journal.append', batchId: 'b', count: 1, data } as const;
  const validate = (trace: string) =>
    validateTransaction(singleOperation(withTrace(append, trace)));
  t.is(validate('{"traceparent":"é"}'), undefined);
  for (const trace of ['{', 'null', '"a"', '["a"]', '{"a":1}', '{"a":"b"}\n', '{"a":"b","a":"c"}'])
    t.regex(validate(trace) ?? '', /^success\[0]\.trace is invalid/, trace);
});

test('a stored batch grows only by its own stream and trace context', t => {
  const batch = { index: 1, term: 2, wallMs: 3, firstSeq: 4, count: 1, data };
  for (const [fields, headerBytes] of [
    [{}, 40],
    [{ stream: 'é' }, 44],
    [{ stream: undefined, trace: '{}' }, 47],
    [{ stream: 'é', trace: '{"é":""}' }, 56],
  ] as const) {
    const header = encodeBatchHeader({ ...batch, ...fields });
    t.is(header.length, headerBytes);
    t.deepEqual(decodeBatch(Buffer.concat([header, data])), { ...batch, ...fields });
  }
});
