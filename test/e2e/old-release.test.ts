import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const testWith010 = testUnless(missingRelease('0.1.0'));
const testWith030 = testUnless(missingRelease('0.3.0'));

function run(cluster: TestCluster, program: string, ...args: string[]) {
  const config = ['--config', join(cluster.folder, 'n0.json')];
  const options = { encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [program, ...args, ...config],
    options,
  );
  return { status, output: stdout + stderr };
}

async function startServer(cluster: TestCluster, program: string, message = 'listens on') {
  const count = (): number => cluster.output('n0').split(message).length;
  cluster.startServer('n0', [], program);
  const baseline = count();
  await until(`the server logs "${message}"`, () => count() > baseline);
}

testWith010(
  'a server of release 0.1.0 refuses to start on a data directory upgraded by this release, and leaves it unchanged',
  async t => {
    const { main } = buildRelease('0.1.0');
    const cluster = await TestCluster.create(t, { count: 1 });
    await startServer(cluster, main);
    t.is(run(cluster, main, 'kv', 'SET', 'a', '1').status, 0);
    await cluster.kill('n0');
    await startServer(cluster, 'dist/main.js', 'the data is upgraded');
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    const directory = join(cluster.folder, 'data', 'n0');
    const readFiles = () =>
      readdirSync(directory)
        .filter(name => name !== 'lock' && !name.startsWith('reserve'))
        .map(name => [name, readFileSync(join(directory, name), 'base64')]);
    const baseline = readFiles();
    const { status, output } = run(cluster, main, 'server', 'n0');
    t.is(status, 1);
    t.regex(output, /metadata\.json has format version \d+, this program reads up to 1/);
    t.deepEqual(readFiles(), baseline);
  },
);

testWith030(
  'a 0.3.0 server and a current server each refuse to start on a data directory that the other has locked',
  async t => {
    const [old, current] = [buildRelease('0.3.0').main, 'dist/main.js'];
    const cluster = await TestCluster.create(t, { count: 1 });
    for (const [first, second] of [
      [old, current],
      [current, old],
    ] as const) {
      await startServer(cluster, first);
      const { status, output } = run(cluster, second, 'server', 'n0');
      t.is(status, 1);
      t.regex(output, new RegExp(`is in use by process ${cluster.process('n0').pid};`));
      await cluster.kill('n0');
    }
  },
);
