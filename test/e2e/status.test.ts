import { execFile, spawn, spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { fetchClusterView } from '../../src/client/cluster/cluster-view.ts';
import { stopChild } from '../../src/launcher/stop-child.ts';
import { connect } from '../../src/sdk/client.ts';
import { reportedQueuesMax } from '../../src/server/rpc/jobs/queue-activity.ts';
import { addJobOperation, txn } from '../fixtures/commands.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const cli = (...args: string[]) => promisify(execFile)(process.execPath, ['dist/main.js', ...args]);

/** Polls a URL until its response body matches. */
const waitForBody = (url: string, pattern: RegExp) =>
  until(`${pattern} at ${url}`, async () => {
    const response = await fetch(url).catch(() => undefined);
    const body = (await response?.text()) ?? '';
    return pattern.test(body) && { status: response?.status, body };
  });

async function addJobs(cluster: TestCluster, queues: readonly string[]): Promise<void> {
  const operation = addJobOperation('1');
  if (operation.op !== 'jobs.add') throw new Error('expected jobs.add');
  const jobs = queues.flatMap(queue => operation.jobs.map(job => ({ ...job, queue })));
  const client = connect({ config: join(cluster.folder, 'client.json') });
  try {
    while (jobs.length > 0) {
      await client.transact(txn({ ...operation, jobs: jobs.splice(0, 500) }), {
        timeoutMs: 30_000,
      });
    }
  } finally {
    client.close();
  }
}

testUnless(missingProgram('promtool'))('/metrics passes promtool check metrics', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await addJobs(cluster, ['q']);
  await cluster.send('GET', '/metrics');
  const { body } = await cluster.send('GET', '/metrics');
  const check = spawnSync('promtool', ['check', 'metrics'], { input: body, encoding: 'utf8' });
  t.is(check.status, 0, check.stderr);
  t.regex(body, /^# TYPE gossip_raft_job_start_seconds histogram$/m);
  t.regex(body, /^gossip_raft_job_start_seconds_bucket\{queue="q",server="n\d",le="\+Inf"\} 0$/m);
  t.regex(body, /^gossip_raft_queue_events_total\{queue="q",event="added",server="n\d"\} 1$/m);
  t.regex(body, /^nodejs_active_handles_total \d+$/m);
});

test.serial(
  'GET /metrics reports the job count of each queue after a full cluster restart and while there is no leader',
  async t => {
    const limits = { snapshotIntervalBytes: 4096 };
    const cluster = await TestCluster.start(t, { count: 2, timing: 'default', limits });
    await addJobs(cluster, ['idle', 'idle']);
    await addJobs(
      cluster,
      Array.from({ length: reportedQueuesMax + 2 }, (_, index) => `a${index}`),
    );
    const hasSnapshot = (id: string) =>
      readdirSync(join(cluster.folder, 'data', id)).some(name => name.endsWith('.snapshot'));
    await until('snapshots', () => cluster.ids.every(hasSnapshot));
    await cluster.kill('client', ...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    const url = `${cluster.url}/metrics`;
    const depth = /^gossip_raft_queue_jobs\{queue="idle",state="ready"\} 2$/m;
    t.true(depth.test((await waitForBody(url, /^gossip_raft_queues_omitted 3$/m)).body));
    await cluster.kill(await cluster.leader());
    t.true(/^gossip_raft_health 0$/m.test((await waitForBody(url, depth)).body));
  },
);

testUnless(missingRelease('0.1.0'))(
  '/readyz explains that the cluster is unavailable because of an unfinished upgrade from 0.1',
  async t => {
    const { main } = buildRelease('0.1.0');
    const cluster = await TestCluster.create(t, { timing: 'default' });
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway(main);
    await cluster.leader();
    await until('a write', async () => (await cluster.send('PUT', '/v1/kv/a', '1')).status < 300);
    await cluster.kill('client', ...cluster.ids);
    cluster.startGateway();
    const url = `${cluster.url}/readyz`;
    for (const id of ['n0', 'n1']) cluster.startServer(id);
    await cluster.leader();
    t.is((await waitForBody(url, /being upgraded: waiting for n2/)).status, 503);
    t.is((await cluster.view()).health, 'RED');
    cluster.startServer('n2');
    t.is((await waitForBody(url, /"ready"/)).status, 200);
  },
);

const hasIPv6 = Object.values(networkInterfaces())
  .flat()
  .some(info => info?.address === '::1');
const testWithIPv6 = testUnless(hasIPv6 ? undefined : 'the loopback interface has no IPv6 address');

testWithIPv6(
  '/readyz of a new server with an IPv6 address returns 503 until the server is added to the cluster',
  async t => {
    const { folder } = await TestCluster.create(t, { count: 0 });
    const [port, otherPort] = await freePorts(2);
    const start = (id: string, nodes: object, host: string) => {
      const config = join(folder, `${id}.json`);
      writeFileSync(config, JSON.stringify({ nodes }));
      const args = ['dist/main.js', 'server', id, '-c', config, '--http', '0', '--host', host];
      const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
      t.teardown(() => stopChild(child));
      let output = '';
      child.stdout.on('data', chunk => {
        output += chunk;
      });
      return until('the printed URL', () => /http:\/\/\[::1\]:\d+/.exec(output)?.[0]);
    };
    const n0 = { host: '[::1]', port };
    await waitForBody(`${await start('n0', { n0 }, '::1')}/readyz`, /"ready"/);
    const url = `${await start('n1', { n0, n1: `::1:${otherPort}` }, '[::1]')}/readyz`;
    t.is((await waitForBody(url, /n1 is not a member/)).status, 503);
    const config = join(folder, 'n0.json');
    await cli('member', 'add', 'n1', `http://[::1]:${otherPort}`, '-c', config);
    t.is((await waitForBody(url, /"ready"/)).status, 200);

    // This file lists only n0, yet a new client's first view includes n1.
    const client = connect({ config });
    t.teardown(() => client.close());
    t.like((await fetchClusterView(client)).members[1], {
      address: `[::1]:${otherPort}`,
      reachable: true,
    });
  },
);

test.serial(
  'two concurrent runs of the evaluate command write separate reports into the same results directory',
  async t => {
    const results = join((await TestCluster.create(t, { count: 0 })).folder, 'results');
    const args = 'evaluate counts --servers 1 --workers 1 --small 2 --large 3 --results'.split(' ');
    for (const { stdout } of await Promise.all([cli(...args, results), cli(...args, results)])) {
      t.regex(stdout, /3 messages: 0 lost, 0 phantoms/);
    }
    t.is(readdirSync(results).length, 2);
  },
);
