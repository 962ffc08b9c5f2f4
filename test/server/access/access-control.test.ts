import test from 'ava';
import { accessControlCases } from './access-control-cases.ts';

for (const { title, run } of accessControlCases) test(title, t => t.notThrows(run));
