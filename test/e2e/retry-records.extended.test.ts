import { join } from 'node:path';
import test from 'ava';
import { ServerConnection } from '../../src/client/connection/server-connection.ts';
import { stateLimits } from '../../src/machines/runtime/replicated-state.ts';
import { connect } from '../../src/sdk/client.ts';
import { incrementKey, txn } from '../fixtures/commands.ts';
import { identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test('a flood of sessions is reported, and a client whose session it evicted still writes once', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const client = connect({ config: join(cluster.folder, 'client.json') });
  const connection = new ServerConnection(cluster.addressOf('n0'), () => identityWithoutId);
  t.teardown(() => client.close());
  t.teardown(() => connection.close());
  const increment = () => client.transact(txn(incrementKey('counter')), { timeoutMs: 30_000 });
  await increment();
  await cluster.waitForHealth('GREEN');
  for (let count = 0; count <= stateLimits.sessions.sessionsMax; count += 500)
    await Promise.all(Array.from({ length: 500 }, () => connection.openSession('flood', 30_000)));
  await until('the log to report it', () =>
    cluster.output('n0').includes('condition sessionsFull'),
  );
  await Promise.all(Array.from({ length: 50 }, increment));
  t.is((await cluster.send('POST', '/v1/kv/counter/incr')).status, 200);
  t.is((await cluster.send('GET', '/v1/kv/counter')).body, '52');
});
