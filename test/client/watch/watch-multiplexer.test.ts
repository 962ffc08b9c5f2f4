import test from 'ava';
import { watchMultiplexerCases } from './watch-multiplexer-cases.ts';

for (const { title, run } of watchMultiplexerCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
