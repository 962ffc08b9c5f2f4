import { join } from 'node:path';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { missingRelease, type Release } from '../../fixtures/release-build.ts';
import { compileTests, type TestImports, toOutputPath } from './own-tests.ts';
import { ReleaseProject } from './release-project.ts';

/** Declares a test that runs the programs in a release's `docs/examples` under its own checker. */
export function testExamplePrograms(release: Release, imports: TestImports): void {
  const title = `the programs in docs/examples of ${release} survive a failover of the current build`;
  testUnless(missingRelease(release))(title, async t => {
    const project = await ReleaseProject.create(t, release);
    const checker = 'test/fixtures/check-examples.ts';
    await compileTests(project, imports, [checker]);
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
