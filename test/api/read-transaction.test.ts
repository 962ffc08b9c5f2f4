import test from 'ava';
import * as fc from 'fast-check';
import { parseJsonBodyInSteps } from '../../src/api/core/parse-json.ts';
import { validateInput } from '../../src/api/core/validate.ts';
import { parseTransaction } from '../../src/api/txn/parse.ts';
import { readTransaction } from '../../src/api/txn/read.ts';
import { transactionSchema } from '../../src/api/txn/schema.ts';
import { runToEnd, type Steps } from '../../src/common/steps.ts';

function* parseWhole(text: Buffer): Steps<unknown> {
  const { value, bytes } = yield* parseJsonBodyInSteps(text);
  return [yield* parseTransaction(validateInput(transactionSchema, value), bytes), bytes];
}

function* scan(text: Buffer): Steps<unknown> {
  const { value, bytes } = yield* readTransaction(text);
  return [value.transaction, bytes];
}

function describe(steps: Steps<unknown>): string {
  try {
    return JSON.stringify(runToEnd(steps), (name, value) => (name === 'batchId' ? '' : value));
  } catch (error) {
    return String(error);
  }
}

const valid = fc.constantFrom('[{}]', ' [ {"n":1e999} ,\n{"é":"]"}]', '[{"entries":[{"a":1}]}]');
const deep = `[${'{"a":'.repeat(97)}1${'}'.repeat(97)}]`;
const array = fc.oneof(
  { arbitrary: valid, weight: 8 },
  fc.constantFrom('[]', '[{},1]', '[{},]', '{"a":{}}', '[{]', deep),
);
const operation = fc
  .tuple(array, array)
  .chain(([first, second]) =>
    fc.constantFrom(
      `{"op":"put_all","entries":${first}}`,
      `{"entries":${first},"op":"put_all","entries":${second}}`,
      `{"op":"put_all","entries":${first},"entr\\u0069es":${second}}`,
      `{"op":"call","machine":"m","command":"c","input":{"entries":${first}}}`,
      `{"op":"call","machine":"m","command":"c","input":${first}}`,
    ),
  );

test('readTransaction gives the bytes and the errors of parsing the whole body', async t => {
  const branch = fc.array(operation, { maxLength: 3 });
  const property = fc.property(branch, branch, (success, failure) => {
    const text = Buffer.from(`{"else":[${failure}],"then":[${success}]}`);
    return describe(scan(text)) === describe(parseWhole(text));
  });
  await t.notThrowsAsync(fc.assert(property, { seed: 1, numRuns: 500 }));
});

test('readTransaction builds no values for journal entries', t => {
  const text = Buffer.from('{"then":[{"op":"put_all","entries":[{},{}]}]}');
  const { body, transaction } = runToEnd(readTransaction(text)).value;
  t.deepEqual(body.then, [{ op: 'put_all', entries: [] }]);
  t.like(transaction.success[0], { count: 2, data: Buffer.from('[{},{}]') });
});
