import test from 'ava';
import { customCases, expansionCase } from './custom-cases.ts';
import { checkDrafts } from './draft-check.ts';

for (const { title, run } of [...customCases, expansionCase]) {
  test.serial(title, t => t.notThrowsAsync(async () => run()));
}

test('random commands give the same results, size and hash as on plain data, with or without snapshots', t => {
  t.is(checkDrafts(25), undefined);
});
