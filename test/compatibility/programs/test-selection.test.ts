import test from 'ava';
import { addsCoverage, listPublicTests, readTestParts, splitIntoParts } from './test-selection.ts';

const released = `
import { put } from './old.ts';
const limit = 5;
const rows = [{ size: 1 }, { size: 2 }];
for (const row of rows) {
  test('stores', async t => {
    t.is(await put(row), limit);
  });
}`;

const mustRunAfter = (from: string, to: string): boolean =>
  addsCoverage(new Set(splitIntoParts(released.replace(from, to))), splitIntoParts(released));

test('a released test does not run if only tests, rows, imports, types or comments were added', t => {
  t.false(mustRunAfter('old.ts', 'new.ts'));
  t.false(mustRunAfter('const limit', '/** Bytes. */\nexport const limit: number'));
  t.false(mustRunAfter('{ size: 2 }', '{ size: 3 },\n{ size: 2 }'));
  t.false(mustRunAfter('  });', "  });\ntest('reads', t => t.pass());"));
});

test('a released test runs if a case, a row or a constant was edited or removed', t => {
  t.true(mustRunAfter('limit = 5', 'limit = 6, other = 5'));
  t.true(mustRunAfter(', { size: 2 }', ''));
  t.true(mustRunAfter('{ size: 2 }', '{ size: 2, isLegacy: true }'));
  t.true(mustRunAfter('t.is(', 'await prepare();\nt.is('));
  t.true(mustRunAfter('test(', 'test.skip('));
  t.true(mustRunAfter(released, ''));
});

test('the parts of a test file include the cases that it imports', t => {
  const file = 'test/sdk/client/conformance.extended.test.ts';
  t.true(listPublicTests('.').includes(file));
  t.true(readTestParts('.', file).some(part => part.startsWith('keyCases=')));
});
