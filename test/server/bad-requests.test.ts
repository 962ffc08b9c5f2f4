import test from 'ava';
import { isolationCases } from './isolation-cases.ts';
import { storedDataCases } from './stored-data-cases.ts';
import { validationCases } from './validation-cases.ts';

for (const { title, run } of [...validationCases, ...isolationCases, ...storedDataCases]) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
