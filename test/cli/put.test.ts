import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import test from 'ava';
import * as fc from 'fast-check';
import { RequestProblem } from '../../src/api/core/problem.ts';
import { JournalImport } from '../../src/cli/journal/journal-import.ts';
import { InputError } from '../../src/cli/journal/object-splitter.ts';
import { readObjects } from '../../src/cli/journal/read-objects.ts';
import { toJsonLine } from '../../src/cli/support/print.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';

async function read(input: string | Buffer, chunkBytes = 65_536) {
  const bytes = Buffer.from(input);
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, index) =>
    bytes.subarray(index * chunkBytes, (index + 1) * chunkBytes),
  );
  const objects: string[] = [];
  try {
    for await (const batch of readObjects(Readable.from(chunks))) {
      objects.push(...batch.map(object => object.bytes.toString()));
    }
    return { objects };
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    return { objects, line: error.line, message: error.message };
  }
}

const objects = ['{"id":12345678901234567890123,"x":1.10}', '{"é":"}\\"{\\\\","b":[{"c":[]}]}'];

test('readObjects returns the exact text of each object, however the file was saved', async t => {
  const utf16 = () => Buffer.from(`\ufeff${objects.join('\r\n')}\r\n`, 'utf16le');
  for (const input of [
    ...['\n', '\r\n', '\r', '\n\n \t\n', ''].map(separator => objects.join(separator)),
    `\ufeff${objects.join('\n')}\n`,
    `[${objects.join(',')}]`,
    `[\n  ${objects.join(',\n  ')},\n]\n`,
    objects.map(object => `[${object}]`).join('\n[]\n'),
    utf16(),
    utf16().swap16(),
  ]) {
    for (const chunkBytes of [1, 7, 1000]) t.deepEqual(await read(input, chunkBytes), { objects });
  }
});

test('readObjects names the bad line, and yields exactly the objects before it', async t => {
  for (const [badLine, problem] of [
    ['{"a":1', /close brace expected/],
    ['{"a":"b', /invalid JSON/],
    ['{"a":[1,2}', /invalid JSON/],
    ["{'a':1}", /straight double quotes/],
    ['{"a":NaN}', /invalid symbol at 'NaN}'/],
    ['42', /expected a JSON object, got "42"/],
    ['[1]', /expected a JSON object, got "1]"/],
    ['[[]]', /expected a JSON object/],
    ['id,name', /got "id,name"/],
    [`${'{"a":'.repeat(200)}1${'}'.repeat(200)}`, /nested deeper/],
    [Buffer.from('{"a":"é"}', 'latin1'), /not UTF-8/],
  ] as const) {
    for (const end of ['\n', '\r\n']) {
      const parts = [objects[0] ?? '', end, end, badLine, end, objects[1] ?? '', end];
      const result = await read(Buffer.concat(parts.map(part => Buffer.from(part))));
      t.like(result, { objects: objects.slice(0, 1), line: 3 }, String(badLine));
      t.regex(result.message ?? '', problem);
    }
  }
});

test('readObjects locates errors in indented JSON, and rejects truncated, compressed and oversized input', async t => {
  t.like(await read('[\n{},\n{\n"a": 1\n"b": 2\n}]'), {
    objects: ['{}'],
    line: 5,
    message: `invalid JSON in the object that starts on line 3 (comma expected at '"b": 2'); correct it`,
  });
  t.like(await read('[{},\n{}'), { objects: ['{}', '{}'], line: 2 });
  t.like(await read('[{}\n{}]'), { objects: ['{}'], line: 2 });
  t.like(await read('{}\n{"a":'), { objects: ['{}'], line: 2 });
  t.regex((await read(gzipSync('{}'))).message ?? '', /gzip/);
  t.like(await read(`{}\n{"a":"${'x'.repeat(17 * 2 ** 20)}"}`), {
    line: 2,
    message: 'the object has more than 16777216 bytes',
  });
});

test('readObjects and toJsonLine preserve any objects, indented or not, at any chunk size', async t => {
  const text = fc.string({ unit: 'binary', maxLength: 8 });
  const object = fc.dictionary(text, fc.oneof(text, fc.jsonValue({ maxDepth: 3 })), { maxKeys: 3 });
  const property = fc.property(
    fc.array(object, { maxLength: 4 }),
    fc.constantFrom(0, 2),
    fc.integer({ min: 1, max: 50 }),
    async (values, indent, chunkBytes) => {
      const result = await read(JSON.stringify(values, undefined, indent), chunkBytes);
      const lines = result.objects.map(toJsonLine);
      t.notRegex(lines.join(''), /[\p{Cc}\u202e]/u);
      t.is(JSON.stringify(lines.map(line => JSON.parse(line))), JSON.stringify(values));
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

const toTexts = (...texts: readonly string[]) =>
  texts.map((text, index) => ({ bytes: Buffer.from(text), line: index + 1 }));

test('an import halves a request that is too large, and stops at the object that cannot fit', async t => {
  const arrays: string[] = [];
  const append = (objects: readonly { bytes: Buffer }[]) => {
    const [count, array] = [objects.length, `[${objects.map(({ bytes }) => bytes).join()}]`];
    if (array.length > 20) return Promise.reject(new RequestProblem('tooLarge', 'too large', ''));
    arrays.push(array.toString());
    return Promise.resolve({ first: 10 * arrays.length, last: 10 * arrays.length + count - 1 });
  };
  const progress = new JournalImport({ append }, 1);
  const texts = toTexts(
    '{"n":1}',
    '{"n":2}',
    '{"n":3}',
    '{"n":4}',
    `{"${'n'.repeat(20)}":5}`,
    '{}',
  );
  t.like(await t.throwsAsync(progress.add(texts), { instanceOf: InputError }), { line: 5 });
  t.deepEqual(arrays, ['[{"n":2},{"n":3}]', '[{"n":4}]']);
  t.like(progress, { skipped: 1, stored: 3, uncertain: 0, firstSeq: 10, lastSeq: 20 });
});

test('an import counts a write with an unknown outcome as uncertain, and a rejected one as not stored', async t => {
  for (const [code, uncertain] of [
    ['outcomeUnknown', 2],
    ['noLeader', 0],
  ] as const) {
    const append = () => Promise.reject(new ClusterError(code, code));
    const progress = new JournalImport({ append }, 0);
    await t.throwsAsync(progress.add(toTexts('{}', '{}')), { message: code });
    t.like(progress, { stored: 0, uncertain });
  }
});
