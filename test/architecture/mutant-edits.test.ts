import test from 'ava';
import { transform } from 'esbuild';
import { applyEdits } from '../mutants/mutant-build.ts';
import { mutants } from '../mutants/mutants.ts';

test('every mutant has a unique name, and each of its edits matches exactly once', t => {
  t.is(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  for (const mutant of mutants) t.notThrows(() => applyEdits(mutant));
});

test('every mutated file parses, because a SyntaxError is no kill', async t => {
  for (const mutant of mutants)
    for (const source of applyEdits(mutant).values())
      await t.notThrowsAsync(transform(source, { loader: 'ts', format: 'esm' }), mutant.name);
});
