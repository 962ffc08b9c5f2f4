import test from 'ava';
import { agentCases } from './agent-cases.ts';

for (const { title, play } of agentCases) test(title, t => t.notThrowsAsync(async () => play()));
