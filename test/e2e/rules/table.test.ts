import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect, createClient } from '../../../src/sdk/client.ts';
import { Queue } from '../../../src/sdk/jobs/queue/queue.ts';
import { call } from '../../fixtures/cluster-operations.ts';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { interfaces, type Target } from './interfaces.ts';
import { jobRows } from './job-rows.ts';
import { clearJournal, journalRows } from './journal-rows.ts';
import { keyRows } from './key-rows.ts';
import { serviceRows } from './service-rows.ts';

/* Runs each refusal and each destructive call through every interface that offers it. */

const rows = [...journalRows, ...keyRows, ...jobRows, ...serviceRows];

const scope = new TeardownScope();
let shared: Omit<Target, 'name' | 'queue'>;
let runCount = 0;

test.before(async () => {
  const [agentPort, gatewayPort] = await freePorts(2);
  const workloads = { drivers: ['mock'], agentPort, gatewayPort };
  const etcdApi = await EtcdApiCluster.start(scope, { count: 1, workloads });
  const { cluster } = etcdApi;
  const client = createClient({ endpoints: [cluster.url], timeoutMs: 60_000 });
  const servers = connect({ config: join(cluster.folder, 'client.json') });
  scope.teardown(() => client.close().then(() => servers.close()));
  const send: Target['send'] = (...request) => call(cluster, ...request);
  shared = { etcdApi, url: cluster.url, folder: cluster.folder, client, servers, send };
});
test.after.always(() => scope.end());

async function openTarget(t: ExecutionContext): Promise<Target> {
  runCount += 1;
  const name = `run${runCount}`;
  const target = { ...shared, name, queue: new Queue(shared.url, name) };
  t.teardown(() => target.queue.close());
  await clearJournal(target);
  await target.client.kv.deleteRange({ start: '', end: '' });
  return target;
}

for (const row of rows)
  for (const { name, hasCodes, bind } of interfaces) {
    const run = bind(row);
    if (run === undefined) continue;
    test.serial(`${row.title}, through ${name}`, async t => {
      const { refusal } = row;
      const target = await openTarget(t);
      const outcome = run(target, await row.prepare(target));
      if (refusal === undefined) await outcome;
      else
        await t.throwsAsync(outcome, {
          message: refusal.reason,
          ...(hasCodes && { code: refusal.code }),
        });
      t.deepEqual(await row.list(target), row.remains);
    });
  }
