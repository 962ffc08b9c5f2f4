import test from 'ava';
import { mutants } from '../mutants/mutants.ts';
import { edited } from '../mutants/plant.ts';

test('every planted bug has a name of its own, and one place for each of its edits', t => {
  t.is(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  for (const mutant of mutants) t.notThrows(() => edited(mutant));
});
