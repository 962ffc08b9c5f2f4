import test from 'ava';
import { Client } from '../../../src/sdk/client/client.ts';
import { sendTransaction } from '../../../src/sdk/client/transactions/transaction.ts';
import { AppendCluster } from './append-cluster.ts';
import { fill, transactionCases } from './transaction-cases.ts';

const openClient = () => new Client(new AppendCluster().session);

for (const { title, run } of transactionCases)
  test(title, t => t.notThrowsAsync(run({ client: openClient(), name: 'keys/' })));

test('a range of POST /v1/txn without a limit is whole, or its transaction has no effect', async t => {
  const { session } = new AppendCluster();
  const client = new Client(session);
  const prefix = 'outbox/';
  const success = ['range', 'delete'].map(op => ({ op, prefix }));
  await fill(client, prefix, 150);
  const { results } = await sendTransaction(session, { success }, {});
  t.deepEqual([Object(results[0]).keys.length, Object(results[1]).deleted], [150, 150]);
  await fill(client, prefix, 1000);
  await t.throwsAsync(sendTransaction(session, { success }, {}), { code: 'tooLarge' });
  t.is(await client.kv.deleteRange({ prefix }), 1000);
});
