import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { missingNamespaces, missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { createFolder, mainJob, preload, runProgram } from './run-program.ts';

/* Simulates macOS with `as-macos.ts`, a single loopback address and its temporary directory. */

const testAsMacos = testUnless(missingNamespaces() ?? missingProgram('ip'));
const oneLoopbackAddress =
  'ip link set lo up && ip address del 127.0.0.1/8 dev lo && ip address add 127.0.0.1/32 dev lo';

/** Runs a shell command, in which `$0` is a path that does not exist yet. */
function runAsMacos(t: ExecutionContext, command: string): Promise<string> {
  t.timeout(60 * 60_000);
  const folder = createFolder(t);
  // On macOS, the path of the temporary directory has 49 characters and contains a symlink.
  const name = 'T'.padStart(49 - `${folder}/var//`.length, 'x');
  mkdirSync(join(folder, 'private', name), { recursive: true });
  symlinkSync('private', join(folder, 'var'));
  const variables = {
    NODE_OPTIONS: preload('as-macos.js'),
    TMPDIR: `${folder}/var/${name}/`,
    // As on a developer's computer, a test may lack a program.
    SKIP_UNAVAILABLE: '1',
  };
  const script = `${oneLoopbackAddress} && ${command}`;
  return runProgram(
    folder,
    ['unshare', '--net', 'sh', '-c', script, join(folder, 'job')],
    variables,
  );
}

testAsMacos('the main job passes on a simulated macOS with 256 descriptors', async t => {
  // Node.js opens all files of an `import` at once, but those of a `require` in turn.
  const flags = '--require ./dist/src/testing/index.js --require ./dist/src/sdk/client.js';
  t.regex(
    await runAsMacos(t, `ulimit -n 256 && node ${flags} ${mainJob} "$0"`),
    /darwin selects.*: done/s,
  );
});

// The other steps of `npm test` are native programs, which the simulation does not reach.
testAsMacos('the tests of npm test pass on a simulated macOS', async t => {
  t.regex(await runAsMacos(t, 'node dist/test/stages/run.js'), /needs Linux.*\d+ tests passed/s);
});
