import test from 'ava';
import { callSlotCases } from './call-slot-cases.ts';

for (const { title, run } of callSlotCases) test(title, t => t.notThrowsAsync(async () => run()));
