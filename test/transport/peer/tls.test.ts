import test from 'ava';
import { peerTlsCases } from './tls-cases.ts';

for (const { title, run } of peerTlsCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));
