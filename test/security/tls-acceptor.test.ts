import test from 'ava';
import { acceptorCases } from './acceptor-cases.ts';

for (const [title, run] of Object.entries(acceptorCases)) {
  test(title, t => t.notThrowsAsync(run(t)));
}
