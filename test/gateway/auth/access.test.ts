import test from 'ava';
import { gatewayAccessCases } from './access-cases.ts';

for (const { title, run } of gatewayAccessCases) {
  test(title, t => t.notThrowsAsync(async () => await run()));
}
