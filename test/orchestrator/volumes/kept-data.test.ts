import test, { type ExecutionContext } from 'ava';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { keptVolumeCases } from '../../machines/services/kept-volume-cases.ts';
import { digestCases } from './digest-cases.ts';
import { inventoryCases } from './inventory-cases.ts';
import { seedCases } from './seed-cases.ts';

for (const { title, run } of [
  ...keptVolumeCases,
  ...inventoryCases,
  ...seedCases,
  ...digestCases,
]) {
  const check = (t: ExecutionContext) => t.notThrowsAsync(async () => run());
  if (title.includes('a sparse file')) testOnLinux('GNU tar')(title, check);
  else test(title, check);
}
