import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { startProgram } from '../fixtures/programs.ts';
import { type ClusterBody, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { readCodeBlocks, readPage } from './pages.ts';

const configuration = 'cluster-configuration.json';
const quickStart = 'docs/quick-start.md';

testUnless(missingProgram('curl'))(
  "the README's first example replicates two entries and adds a fourth server",
  async t => {
    const [httpPort, ...ports] = await freePorts(5);
    const useFreePorts = (text: string): string =>
      text
        .replace('start-client.sh', '$& 8000')
        .replaceAll(
          /\b(?:8000|5005([1-4]))\b/g,
          (_, digit) => `${digit ? ports[digit - 1] : httpPort}`,
        );
    const [
      start = '',
      put = '',
      response = '',
      edited = '',
      startFourth = '',
      check = '',
      ...unused
    ] = readCodeBlocks('README.md', 'Run a cluster').map(useFreePorts);
    t.deepEqual(unused, []);

    const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-readme-'));
    t.teardown(() => rmSync(cwd, { recursive: true }));
    for (const script of ['start-server.sh', 'start-client.sh']) cpSync(script, join(cwd, script));
    for (const folder of ['dist', 'scripts']) symlinkSync(resolve(folder), join(cwd, folder));
    // A reader who has followed the example has n3 in the file already.
    const { n3: _, ...nodes } = JSON.parse(useFreePorts(readPage(configuration))).nodes;
    writeFileSync(join(cwd, configuration), JSON.stringify({ nodes }));
    const run = async (script: string) =>
      (await promisify(execFile)('sh', ['-ec', script], { cwd })).stdout;
    const startAndAwaitVoters = async (lines: string, count: number): Promise<void> => {
      for (const line of lines.trim().split('\n')) startProgram(t, line.split(' '), { cwd });
      const hasVoters = async (): Promise<boolean> => {
        const status = await fetch(`http://127.0.0.1:${httpPort}/v1/cluster`);
        const { health, members } = (await status.json()) as ClusterBody;
        return health === 'GREEN' && members.filter(({ voter }) => voter).length === count;
      };
      await until(`${count} voters`, () => hasVoters().catch(() => false), 120_000);
    };

    await startAndAwaitVoters(start, 3);
    const actual = JSON.parse(await run(put));
    const { term, index, leader, batch } = actual;
    t.deepEqual(actual, { ...JSON.parse(response), term, index, leader, batch });

    writeFileSync(join(cwd, configuration), edited);
    await startAndAwaitVoters(startFourth, 4);
    t.regex(await run(check), /n3 .*\{"hello":"world"\}.*\{"answer":42\}/s);
    const copy = await fetch(`http://127.0.0.1:${httpPort}/v1/entries?server=n3`);
    t.like(await copy.json(), { entries: [{ seq: 1 }, { seq: 2 }] });
  },
);

/** Runs the first program under a heading against a gateway, and returns its output. */
async function runExample(page: string, heading: string, url: string): Promise<string> {
  const code = readCodeBlocks(page, heading)[0].replace('http://127.0.0.1:8000', url);
  const args = ['--input-type=module', '--eval', code];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}

test.serial("the README's transaction commits an event, a key and a job", async t => {
  const { url } = await TestCluster.start(t, { count: 1 });
  const heading = 'Commit an event, a key and a job together';
  const [, output = ''] = readCodeBlocks('README.md', heading);
  t.is(await runExample('README.md', heading, url), output);
});

test.serial(
  "the guides' programs load a snapshot and rebuild a table, or report the loss",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const rebuild = () =>
      runExample('docs/guides/read-model.md', 'Rebuild in a script', cluster.url);
    await cluster.put([{ amount: 1 }, { amount: 2 }], {}, '/put_all?stream=accounts/1');
    t.is(await rebuild(), '3\n');
    const output = await runExample(
      'docs/guides/journal.md',
      'Continue from a snapshot',
      cluster.url,
    );
    t.is(output, '300\nforgotten\n');
    t.is(await rebuild(), '3\n');

    const client = createClient({ endpoints: [cluster.url] });
    t.teardown(() => client.close());
    await client.log.trim({ stream: 'accounts/1', before: 2 });
    await t.throwsAsync(rebuild, { message: /has removed the first entries of its streams/ });
  },
);

test.serial(
  "the guide's consumer commits a key and a job, and the quick start's restore undoes a deletion",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const { folder: cwd, url } = cluster;
    symlinkSync(resolve('dist'), join(cwd, 'dist'));
    const options = { cwd, env: { ...process.env, GOSSIP_RAFT_CONFIG: 'n0.json' } };
    const run = async (script: string) =>
      (await promisify(execFile)('sh', ['-ec', script], options)).stdout;
    const [backUp = '', commands = ''] = readCodeBlocks(
      quickStart,
      'Restore to a point in time',
    ).map(text => text.replaceAll('gossip-raft', 'node dist/main.js'));
    const [list = '', restore = ''] = commands.split('\n');
    const backup = startProgram(t, backUp.trim().split(' '), options);
    await backup.waitFor(/following/);

    // The examples must be right for more than one page.
    const earlier = JSON.stringify(Array.from({ length: 1200 }, () => ({ type: 'seen' })));
    await cluster.send('POST', '/put_all?stream=orders/17', earlier);
    const types = `${'seen\n'.repeat(1200)}placed\nconfirmed\n`;
    t.is(await runExample(quickStart, 'Append to a stream from Node.js', url), types);
    t.is(
      await runExample('docs/guides/consumers.md', 'Process each entry exactly once', url),
      'orders to ship: 1\n',
    );
    await runExample('docs/guides/leases-and-locks.md', '# Leases, locks and elections', url);
    await cluster.send('DELETE', '/v1/kv/paid-orders');
    const findDeletion = async () => /^.*DEL.*paid-orders.*$/m.exec(await run(list))?.[0];
    await until('the upload of the deletion', async () => Boolean(await findDeletion()), 120_000);
    const [deletedAt = ''] = /\d{4}-\S+Z/.exec(`${await findDeletion()}`) ?? [];
    await run(restore.replace(/2027\S+/, new Date(Date.parse(deletedAt) - 1).toISOString()));

    await backup.stop();
    await cluster.kill(...cluster.ids);
    await run('mv data data.old; mv restored data');
    for (const id of cluster.ids) cluster.startServer(id);
    await cluster.waitForHealth('GREEN');
    const get = async (path: string) => (await fetch(`${url}${path}`)).json();
    t.is(await get('/v1/kv/paid-orders'), 1);
    t.like(await get('/v1/jobs'), { jobs: [{ queue: 'ship' }, undefined] });
    t.like(await get('/v1/consumers'), { consumers: [{ name: 'shipping', next: 1204 }] });
  },
);
