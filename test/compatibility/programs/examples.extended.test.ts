import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingHistory } from '../../fixtures/release-build.ts';
import { pastReleases, type Release } from '../release-table.ts';
import { compileTests, toOutputPath } from './compile-tests.ts';
import { extractSources, ReleaseProject } from './release-project.ts';
import { addsCoverage } from './test-selection.ts';

const checker = 'test/fixtures/check-examples.ts';

function readExamples(release: Release): string[] {
  const root = extractSources(release);
  if (!existsSync(join(root, checker))) return [];
  const names = readdirSync(join(root, 'docs/examples')).filter(name => name.endsWith('.mjs'));
  const paths = [checker, ...names.map(name => `docs/examples/${name}`)];
  return paths.map(path => readFileSync(join(root, path), 'utf8'));
}

const missing = missingHistory();
const covered = new Set<string>();
for (const release of pastReleases.toReversed()) {
  if (missing === undefined && !addsCoverage(covered, readExamples(release))) continue;
  const title = `the programs in docs/examples of ${release} survive a failover of the current build`;
  testUnless(missing)(title, async t => {
    const project = await ReleaseProject.create(t, release);
    await compileTests(project, [checker], 'current');
    const run = (program: string) => project.runNode('docs/examples', [program]);
    t.deepEqual(await run(join(project.root, toOutputPath(checker))), {
      isSuccess: true,
      stdout: 'the examples passed\n',
      stderr: '',
    });
    const { stdout, ...exit } = await run('simulate-bank.mjs');
    t.deepEqual(exit, { isSuccess: true, stderr: '' });
    const { transfer } = JSON.parse(stdout).commands;
    t.true(transfer.succeeded > 0 && transfer.threw > 0);
  });
}
