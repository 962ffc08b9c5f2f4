import test from 'ava';
import { agentCases } from './agent-cases.ts';

for (const { title, run } of agentCases) test(title, t => t.notThrowsAsync(async () => run()));
