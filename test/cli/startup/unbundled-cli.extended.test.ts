import { execFile, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { promisify } from 'node:util';
import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { stopChild } from '../../../src/launcher/stop-child.ts';
import { connect } from '../../../src/sdk/client.ts';
import { createProcessUnit } from '../../fixtures/service-cluster.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

/*
 * Where `require()` cannot load ES modules, the CLI runs from dist/src. These tests
 * use the archive from which scripts/deploy and the image install. One host of
 * test/e2e/discovery/three-hosts.test.ts runs relays in the same way.
 */

const run = promisify(execFile);
const root = mkdtempSync(join(tmpdir(), 'gossip-raft-unbundled-'));
const main = join(root, 'dist/main.js');
const runCli = async (...args: string[]) => (await run(process.execPath, [main, ...args])).stdout;

test.before(async () => {
  const archive = join(root, 'release.tar.gz');
  await run(process.execPath, ['scripts/deploy/pack.js', archive]);
  await run('tar', ['-xzf', archive, '-C', root]);
  writeFileSync(join(root, 'dist/cli.cjs'), "throw new Error('the bundle was loaded');");
  // Unlike a flag, the variable also reaches the agent and the watchdog.
  process.env['NODE_OPTIONS'] = '--no-experimental-require-module';
});
test.after.always(() => rmSync(root, { recursive: true }));

test.serial(
  'the unbundled server serves the console, writes raft.db and runs a service',
  async t => {
    const workloads = { allow: { commands: [process.execPath] } };
    const cluster = await TestCluster.create(t, { count: 1, hasDatabase: true, workloads });
    cluster.extraFlags.set('n0', ['--http', String(cluster.gatewayPort)]);
    const server = cluster.startServer('n0', [], main);
    // Unlike SIGKILL, this also stops the agent and the service.
    t.teardown(() => stopChild(server, 60_000));
    await cluster.leader();
    t.regex(await (await cluster.fetch('/ui/console.js')).text(), /Replication tree/);
    t.like(await cluster.get('/openapi.json'), { status: 200 });

    await cluster.put([{ greeting: 'hello' }]);
    await until('the SQLite thread to write', () => {
      const database = new DatabaseSync(join(cluster.folder, 'data/n0/raft.db'), {
        readOnly: true,
        returnArrays: true,
      });
      try {
        return Number(database.prepare('SELECT applied_index FROM raft_meta').all()) > 0;
      } finally {
        database.close();
      }
    });

    const client = connect({ config: join(cluster.folder, 'client.json') });
    t.teardown(() => client.close());
    const units = [createProcessUnit('web')];
    const deploy = {
      op: 'services.deploy',
      name: 'shop',
      source: encodeUtf8(''),
      by: 'test',
      units,
    } as const;
    const options = { timeoutMs: 30_000 };
    await client.transact({ compare: [], success: [deploy], failure: [] }, options);
    await until(
      'a healthy instance',
      async () => {
        const { answer } = await client.query(
          'services.instances',
          { node: undefined },
          { consistency: 'lease' },
          10_000,
        );
        return answer.instances[0]?.state === 'healthy';
      },
      60_000,
    );
    await until('the watchdog', () =>
      existsSync(join(cluster.folder, 'data/services/n0/watchdog.pid')),
    );
    t.notRegex(cluster.output('n0'), /the bundle was loaded|the watchdog of the services ended/);
  },
);

test.serial('the unbundled commands hold a lock and renew the lease of a long job', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const config = `--config=${join(cluster.folder, 'client.json')}`;
  t.regex(await runCli('lock', config, 'nightly', '--', 'echo', 'locked'), /^locked$/m);

  const job = { queue: 'mail', payload: {}, leaseMs: 5000 };
  t.like(await cluster.send('POST', '/v1/jobs', JSON.stringify(job)), { status: 201 });
  const args = [main, 'worker', config, '--queue=mail', '--exec=sleep 8'];
  const worker = spawn(process.execPath, args);
  t.teardown(() => stopChild(worker));
  let output = '';
  for (const stream of [worker.stdout, worker.stderr]) {
    stream.on('data', chunk => {
      output += chunk;
    });
  }
  await until('the job to complete', () => output.includes('done'));
  t.regex(
    output,
    /^.* is waiting for jobs from mail\nj-\d+ done\n$/,
    'the worker reports no error',
  );
});

test.serial('the unbundled simulate command runs seeds in threads', async t => {
  t.regex(await runCli('simulate', '--seeds=1'), /^1 seeds, /m);
});
