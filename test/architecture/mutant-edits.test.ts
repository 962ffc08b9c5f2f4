import test from 'ava';
import { mutants } from '../mutants/mutants.ts';
import { applyEdits } from '../mutants/plant.ts';

test('every mutant has a unique name, and each of its edits matches exactly once', t => {
  t.is(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  for (const mutant of mutants) t.notThrows(() => applyEdits(mutant));
});
