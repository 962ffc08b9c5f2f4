import test from 'ava';
import { agentAccessCases } from './agent-access-cases.ts';

for (const { title, run } of agentAccessCases) {
  test.serial(title, t => t.notThrowsAsync(async () => run()));
}
