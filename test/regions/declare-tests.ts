import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { isIsolated, testIsolated } from '../fixtures/namespaces.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { checkNetwork } from './network.ts';

const timeoutMs = 600_000;

/** Declares the tests of a file, which then runs again in namespaces of its own. */
export async function testAcrossSites(
  fileUrl: string,
  tests: Readonly<Record<string, (t: ExecutionContext) => Promise<void>>>,
): Promise<void> {
  const entries = Object.entries(tests);
  if (isIsolated) {
    for (const [title, run] of entries)
      test.serial(title, t => {
        t.timeout(timeoutMs);
        return run(t);
      });
    return;
  }
  const file = relative('dist', fileURLToPath(fileUrl)).replace(/\.js$/, '.ts');
  testUnless(await checkNetwork())('delayed links, in private namespaces', async t => {
    t.timeout(entries.length * timeoutMs);
    const output = await testIsolated(file);
    t.log(output);
    t.regex(output, new RegExp(`${entries.length} tests? passed`));
  });
}
