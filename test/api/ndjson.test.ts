import test from 'ava';
import { entriesBody } from '../../src/api/journal/ndjson.ts';
import { runToEnd } from '../../src/common/steps.ts';

function parse(body: string | Buffer, type = 'application/x-ndjson'): string {
  const { count, data = [] } = runToEnd(entriesBody.parse?.(Buffer.from(body), type))?.value ?? {};
  return `${count} ${Buffer.from(data)}`;
}

test('NDJSON keeps the bytes of each line, whatever surrounds them', t => {
  const [a, b] = ['{"n": 12345678901234567890}', '{"ü":"\\n"}'];
  for (const body of [`${a}\n${b}`, `\uFEFF${a}\r\n\r\n ${b}\r\n`, `${a}\r${b}\r`])
    t.is(parse(body), `2 [${a},${b}]`);
});

test('an error in NDJSON names its line', t => {
  for (const line of ['{"a":', '{},{}', '{}{}', '7', '[{}]', '{"\xff":1}'])
    t.throws(() => parse(Buffer.from(`{}\n\n${line}\n{}`, 'latin1')), { message: /^line 3: / });
  t.throws(() => parse('\n'), { message: 'the body is empty' });
});

test('NDJSON whose line breaks curl -d has removed gets a hint', t => {
  t.regex(Object(t.throws(() => parse('{}{}'))).hint, /--data-binary/);
});

test('a lone object or NDJSON under the type of JSON gets a hint', t => {
  const getHint = (body: string) => Object(t.throws(() => parse(body, 'application/json'))).hint;
  t.regex(getHint('{}'), /put_key/);
  t.regex(getHint('{}\n{}'), /x-ndjson/);
});
