import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { Client } from '../../../src/sdk/client/client.ts';
import { AppendCluster } from './append-cluster.ts';
import { transactionCases } from './transaction-cases.ts';

const warnings: string[] = [];
process.removeAllListeners('warning').on('warning', ({ message }) => warnings.push(message));
const countWarnings = (pattern: RegExp) =>
  nextTurn().then(() => warnings.filter(text => pattern.test(text)).length);
const openClient = () => new Client(new AppendCluster().session);

for (const { title, run } of transactionCases)
  test(title, t => t.notThrowsAsync(run({ client: openClient(), name: 'keys/' })));

test('a condition that is present but undefined causes one warning', async t => {
  const { log, kv } = openClient();
  await log.append([{}], { stream: 's' });
  t.is(await countWarnings(/is undefined/), 0);
  for (const stream of ['a', 'b']) await log.append([{}], { stream, after: undefined });
  await kv.put('a', '', { fence: undefined });
  t.is(await countWarnings(/after is undefined.*\?\? 0/), 1);
  t.is(await countWarnings(/fence is undefined/), 1);
});

test('a filter of streams with a * causes one warning for each call', async t => {
  const { log } = openClient();
  const signal = AbortSignal.abort();
  for (const prefix of ['orders/', 'orders/*', 'logs/*']) {
    await Promise.allSettled([
      log.read({ prefix, signal }),
      log.streams({ prefix, signal }),
      log.consume('c', () => t.fail(), { stream: prefix, signal }),
    ]);
    t.is(await countWarnings(/options\.\w+: \* is not a wildcard/), prefix.includes('*') ? 3 : 0);
  }
});
