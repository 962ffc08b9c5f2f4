import test from 'ava';
import { acceptorCases } from './acceptor-cases.ts';

for (const { title, run } of acceptorCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
