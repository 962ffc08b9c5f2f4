import test from 'ava';
import { parseJsonBodyInSteps } from '../../src/api/core/parse-json.ts';
import { runToEnd } from '../../src/common/steps.ts';

const parse = (text: string) => runToEnd(parseJsonBodyInSteps(Buffer.from(text)));

test('parseJsonBodyInSteps removes trailing commas, and keeps all other bytes', t => {
  const { bytes, value, wasRepaired } = parse('[{"a":"é,]\\",}" , },\n[1e0,\t] ,]');
  t.is(Buffer.from(bytes).toString(), '[{"a":"é,]\\",}"  },\n[1e0\t] ]');
  t.deepEqual([value, wasRepaired], [[{ a: 'é,]",}' }, [1]], true]);
  t.false(parse('{"a":",}"}').wasRepaired);
});

test('parseJsonBodyInSteps parses any body once, whether it is valid, repaired or malformed', t => {
  const { parse: parseJson } = JSON;
  const texts: string[] = [];
  JSON.parse = text => parseJson(texts[texts.push(text) - 1] ?? '');
  try {
    for (const text of ['[{}]', '[{},]']) parse(text);
    for (const text of ['[{},{"a', '[[1,],{"a', '[1,,]', '{"a":,}', '[1,/**/]'])
      t.throws(() => parse(text), { code: 'badJson' });
  } finally {
    JSON.parse = parseJson;
  }
  t.is(texts.length, 7);
  t.is(texts[3], '[[1 ],{"a', "a syntax error keeps its position in the client's text");
});
