import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { buildSync } from 'esbuild';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, cacheRelease, missingRelease } from '../../fixtures/release-build.ts';
import { previousRelease } from '../release-table.ts';
import { ReleaseProject } from './release-project.ts';

const test = testUnless(missingRelease(previousRelease));
const checker = 'test/fixtures/check-examples.ts';
const bundleOptions = {
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
} as const;

/** The checker gets its servers from `gossip-raft/testing`. */
const testingModules = { current: () => 'gossip-raft/testing', released: buildReleasedTesting };

for (const [servers, locateTesting] of Object.entries(testingModules)) {
  test(`the programs in docs/examples of ${previousRelease} survive a failover of ${servers} servers with the current SDK`, async t => {
    const project = await ReleaseProject.create(t);
    const testing = `from '${locateTesting()}'`;
    project.write(checker, project.read(checker).replace("from 'gossip-raft/testing'", testing));
    const outfile = join(project.root, 'check-examples.js');
    buildSync({ ...bundleOptions, entryPoints: [join(project.root, checker)], outfile });
    t.deepEqual(await project.runNode('docs/examples', [outfile]), {
      isSuccess: true,
      stdout: 'the examples passed\n',
      stderr: '',
    });
  });
}

test(`the simulation in docs/examples of ${previousRelease} runs with the current SDK`, async t => {
  const project = await ReleaseProject.create(t);
  const { stdout, ...exit } = await project.runNode('docs/examples', ['simulate-bank.mjs']);
  t.deepEqual(exit, { isSuccess: true, stderr: '' });
  const { transfer } = JSON.parse(stdout).commands;
  t.true(transfer.succeeded > 0 && transfer.threw > 0);
});

/** Returns the URL of a module with the release's `startCluster`, which runs `dist/main.js`. */
function buildReleasedTesting(): string {
  const { root, main } = buildRelease(previousRelease);
  const built = cacheRelease(previousRelease, 'testing', directory => {
    const entryPoints = ['test-cluster', 'janitor-process'].map(name =>
      join(root, `src/testing/${name}.ts`),
    );
    // Node.js loads the external packages, so the default `module` condition must not apply.
    buildSync({ ...bundleOptions, conditions: [], entryPoints, outdir: join(directory, 'dist') });
    for (const name of ['package.json', 'proto'])
      cpSync(join(root, name), join(directory, name), { recursive: true });
    writeFileSync(join(directory, 'dist/main.js'), `import '${pathToFileURL(main)}';\n`);
  });
  return pathToFileURL(join(built, 'dist/test-cluster.js')).href;
}
