import test from 'ava';
import * as fc from 'fast-check';
import { quoteToken, TokenizeError, tokenize } from '../../src/common/tokenize.ts';

test('tokenize splits at whitespace and respects quotes', t => {
  t.deepEqual(tokenize('  SET  a "hello world" '), ['SET', 'a', 'hello world']);
  t.deepEqual(tokenize(`SET a 'it says "x"'`), ['SET', 'a', 'it says "x"']);
  t.deepEqual(tokenize('SET a "x \\" y"'), ['SET', 'a', 'x " y']);
  t.deepEqual(tokenize('SET a ""'), ['SET', 'a', '']);
  t.deepEqual(tokenize('a\\ b'), ['a b']);
  t.deepEqual(tokenize(''), []);
});

test('tokenize rejects unbalanced quotes and a trailing backslash', t => {
  for (const line of ['SET a "x', "GET 'a", 'GET a"b', 'GET "a"b', 'x\\']) {
    t.throws(() => tokenize(line), { instanceOf: TokenizeError }, line);
  }
});

test('tokenize recovers arbitrary strings that were quoted with quoteToken and joined with spaces', async t => {
  await fc.assert(
    fc.property(fc.array(fc.string(), { minLength: 1 }), words => {
      t.deepEqual(tokenize(words.map(quoteToken).join(' ')), words);
    }),
  );
});

test('quoteToken escapes control characters, and tokenize restores them', async t => {
  const unit = fc.constantFrom(...'\0\n\r\t\x1b\x7f\x9b\u2028\u202e\\" é😀', 'u001b');
  await fc.assert(
    fc.property(fc.string({ unit }), word => {
      t.notRegex(quoteToken(word), /[\p{Cc}\u2028\u202e]/u);
      t.deepEqual(tokenize(quoteToken(word)), [word]);
    }),
    { seed: 1 },
  );
});
