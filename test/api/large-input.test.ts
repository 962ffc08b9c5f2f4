import test from 'ava';
import * as fc from 'fast-check';
import { parseJsonBodyInSteps } from '../../src/api/core/parse-json.ts';
import { validateInput } from '../../src/api/core/validate.ts';
import { parseNewJobs } from '../../src/api/jobs/new-jobs.ts';
import { parseTransaction } from '../../src/api/txn/parse.ts';
import { transactionSchema, validateTransactionBody } from '../../src/api/txn/schema.ts';
import { splitJsonMember } from '../../src/common/codec/json-member.ts';
import { parseJsonInSteps } from '../../src/common/codec/parse-json-steps.ts';
import { jsonStepBytes } from '../../src/common/codec/split-json-array.ts';
import { runToEnd, type Steps } from '../../src/common/steps.ts';
import { attributeCommand } from '../../src/machines/runtime/access/attribution.ts';
import {
  decodeCommand,
  decodeCommandInSteps,
  encodeCommand,
} from '../../src/machines/runtime/command.ts';
import { readTransactionsInSteps } from '../../src/server/rpc/writes/validate-commands.ts';
import { putKey, transactCommand, txn } from '../fixtures/commands.ts';

/* Large input is handled in steps. Each stepwise function must agree with the one that it stands for. */

function countSteps<Result>(steps: Steps<Result>): { result: Result; stepCount: number } {
  for (let stepCount = 1; ; stepCount += 1) {
    const step = steps.next();
    if (step.done) return { result: step.value, stepCount };
  }
}

function attempt(run: () => unknown): { value: unknown } | { name: string; message: string } {
  try {
    return { value: run() };
  } catch (error) {
    const { name, message } = error as Error;
    return { name, message };
  }
}

/** JSON whose parts are on both sides of the size of a step, with long strings or whitespace as filling. */
const padding = fc.constantFrom(0, 0, jsonStepBytes / 3, jsonStepBytes).map(Math.floor);
const { json } = fc.letrec<{ json: string; members: string[] }>(tie => ({
  members: fc.array(tie('json'), { maxLength: 4 }),
  json: fc.oneof(
    { maxDepth: 5 },
    fc
      .tuple(fc.constantFrom('', '\\"', '],', 'é'), padding)
      .map(([text, size]) => `"${'x'.repeat(size)}${text}"`),
    padding.map(size => `-1.5e3${' '.repeat(size)}`),
    fc
      .tuple(tie('members'), padding)
      .map(([members, size]) => `[${' '.repeat(size)}${members.join()}]`),
    tie('members').map(members => {
      const names = ['"__proto__"', '"a"', '"1"', '"\\u0061"'];
      return `{${members.map((member, index) => `${names[index]} :${member}`).join()}}`;
    }),
  ),
}));
/** Replaces or deletes one character of the syntax, or none. */
const damagedJson = fc
  .tuple(json, fc.nat(), fc.constantFrom(undefined, '', ',', ',,', ']', '}', '[', ':', '"', '],['))
  .map(([text, choice, replacement]) => {
    const offsets = [...text.matchAll(/[^x ]/g)].map(({ index }) => index);
    const offset = offsets[choice % offsets.length] ?? 0;
    return replacement === undefined
      ? text
      : text.slice(0, offset) + replacement + text.slice(offset + 1);
  });

test('stepwise parsing gives the value or the error of JSON.parse, also for damaged text', async t => {
  const describe = (run: () => unknown) => {
    const outcome = attempt(run);
    return 'value' in outcome ? JSON.stringify(outcome.value) : outcome.name;
  };
  const property = fc.property(fc.oneof(json, damagedJson, damagedJson), text => {
    const steps = parseJsonInSteps(Buffer.from(text));
    return describe(() => runToEnd(steps)) === describe(() => JSON.parse(text));
  });
  await t.notThrowsAsync(fc.assert(property, { seed: 1, numRuns: 400, endOnFailure: true }));
});

test('a large body is repaired or refused like a small one', t => {
  const entries = '{"a":1},'.repeat(20_000);
  const tooDeep = `[${entries}${'['.repeat(101)}${']'.repeat(101)}]`;
  const bodies = [
    `[${entries}]`,
    `[${entries}{"a"`,
    `[${entries},]`,
    tooDeep,
    ' '.repeat(70_000),
  ].map(text => Buffer.from(text));
  bodies.push(Buffer.from(`[${entries}"\xff"]`, 'latin1'));
  const [repaired, ...invalid] = bodies.map(body => () => runToEnd(parseJsonBodyInSteps(body)));
  const valid = `[${entries.slice(0, -1)}]`;
  t.is(
    JSON.stringify(repaired?.()),
    JSON.stringify({ bytes: Buffer.from(valid), value: JSON.parse(valid), wasRepaired: true }),
  );
  const messages = [/not JSON/, /not JSON/, /nested deeper/, /is empty/, /not valid UTF-8/];
  for (const [index, message] of messages.entries())
    t.throws(() => invalid[index]?.(), { message });
});

const createBody = (lastOperation: object) => {
  const jobs = Array.from({ length: 500 }, (_, payload) => ({ payload, id: `job-${payload}` }));
  const operations = Array.from({ length: 20 }, () => ({ op: 'add_jobs', jobs }));
  return Object.fromEntries([
    ['then', operations],
    ['else', [lastOperation]],
  ]);
};

test('a transaction of many job batches takes a step per batch in every stage', t => {
  const bytes = Buffer.from(JSON.stringify(createBody({ op: 'get', key: 'a' })));
  const parsed = countSteps(parseJsonBodyInSteps(bytes));
  t.true(parsed.stepCount > bytes.length / jsonStepBytes);
  const body = countSteps(validateTransactionBody(parsed.result.value));
  t.is(
    JSON.stringify(body.result),
    JSON.stringify(validateInput(transactionSchema, parsed.result.value)),
  );
  const transaction = countSteps(parseTransaction(body.result, bytes));
  const payload = encodeCommand(transactCommand({ session: 1, sequence: 1 }, transaction.result));
  const decoded = countSteps(decodeCommandInSteps(payload));
  t.is(JSON.stringify(decoded.result), JSON.stringify(decodeCommand(payload)));
  for (const { stepCount } of [body, transaction, decoded]) t.true(stepCount >= 20);
  t.true(countSteps(readTransactionsInSteps([payload])).stepCount >= 40);
});

test('a transaction of many small operations is decoded in steps of a few kilobytes', t => {
  const then = Array.from({ length: 1000 }, () => ({
    op: 'put',
    key: 'a',
    value: 'x'.repeat(200),
  }));
  const body = runToEnd(validateTransactionBody({ then }));
  const transaction = runToEnd(parseTransaction(body, Buffer.from(JSON.stringify({ then }))));
  const payload = encodeCommand(transactCommand({ session: 1, sequence: 1 }, transaction));
  const stepBytes = payload.length / countSteps(decodeCommandInSteps(payload)).stepCount;
  t.true(stepBytes > 2000 && stepBytes < 8000, `${stepBytes} bytes per step`);
});

test('stepwise validation names an invalid operation as the schema does', t => {
  for (const operation of [{ op: 'get' }, { op: 'get', key: 'a', kye: 1 }, { op: 'nothing' }, []]) {
    const body = createBody(operation);
    const expected = attempt(() => validateInput(transactionSchema, body));
    t.true('message' in expected);
    t.deepEqual(
      attempt(() => runToEnd(validateTransactionBody(body))),
      expected,
    );
  }
});

test('one long list of jobs takes a step per 100 jobs, and an error names the right job', t => {
  const jobs = Array.from({ length: 1000 }, (_, payload) => ({ payload }));
  const parse = (values: readonly unknown[]) =>
    parseNewJobs(values, () => () => undefined, { isSingle: false });
  t.true(countSteps(parse(jobs)).stepCount >= 20);
  const invalid = jobs.with(734, { payload: 1, priority: 'high' } as never);
  t.throws(() => runToEnd(parse(invalid)), { message: /^"priority" of .*734/ });
  const tooMany = new Array(10_001).fill({ payload: 1 });
  t.throws(() => runToEnd(parse(tooMany)), {
    message: /^the body .* has 10001 jobs.* at most 10000 jobs/,
  });
  for (const list of [invalid, tooMany]) {
    const body = { else: [{ op: 'add_jobs', jobs: list }] };
    t.deepEqual(
      attempt(() => runToEnd(validateTransactionBody(body))),
      attempt(() => validateInput(transactionSchema, body)),
    );
  }
});

test('no step scans much more than its size, even within one large member', t => {
  const bytes = Buffer.from(`{"a":[${'{},'.repeat(jsonStepBytes * 3)}{}]}`);
  const stepsPerPass = Math.floor(bytes.length / jsonStepBytes);
  // The passes are the structure, the member's end, and its elements.
  t.true(countSteps(parseJsonBodyInSteps(bytes)).stepCount >= 3 * stepsPerPass);
  const split = countSteps(splitJsonMember(bytes, 'a'));
  t.is(split.result.length, jsonStepBytes * 3 + 1);
  t.true(split.stepCount >= 2 * stepsPerPass);
});

test('stepwise decoding gives the command or the error of decodeCommand, also for damaged bytes', t => {
  const puts = ['a', 'b', 'c'].map(key => putKey(key, 'x'.repeat(50_000)));
  const command = encodeCommand(
    transactCommand({ session: 1, sequence: 1 }, { ...txn(...puts), failure: [putKey('d', '')] }),
  );
  const payload = attributeCommand(command, {
    owner: undefined,
    principals: [{ kind: 'anonymous' }],
  });
  const offsets = [...payload.keys()].filter(offset => payload[offset] !== 0x78);
  for (const offset of offsets) {
    for (const byte of [0, 2, 0x80]) {
      const damaged = Buffer.from(payload).fill(byte, offset, offset + 1);
      t.deepEqual(
        attempt(() => runToEnd(decodeCommandInSteps(damaged))),
        attempt(() => decodeCommand(damaged)),
      );
    }
  }
});
