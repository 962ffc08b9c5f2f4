import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { testUnless } from '../fixtures/prerequisites.ts';
import { isQuick, listTestFiles } from '../stages/stages.ts';
import { createFolder, mainJob, reopen, runProgram } from './run-program.ts';

/* Runs the Windows build of Node.js under Wine. */

/** Node.js 26 aborts at its start under Wine 8. */
function missingWine(): string | undefined {
  const { stdout } = spawnSync('wine', ['--version'], { encoding: 'utf8' });
  const version = /^wine-(\d+)/.exec(stdout ?? '')?.[1];
  if (Number(version) >= 10) return undefined;
  return `Wine 10 or later is required, but found ${version ?? 'none'}. Run .ci/install-wine DIRECTORY, and put DIRECTORY/bin first on the PATH`;
}

const windowsNode = process.env['WINDOWS_NODE'];
const testWithWine = testUnless(
  missingWine() ?? (windowsNode ? undefined : 'WINDOWS_NODE does not name a node.exe'),
);

/** Sets up Wine in `folder`, and returns a function that runs Node.js in it. */
function prepareWine(t: ExecutionContext, folder: string) {
  const variables = {
    WINEPREFIX: join(folder, 'wine'),
    WINEDEBUG: '-all',
    WINEDLLOVERRIDES: 'mscoree,mshtml=',
  };
  // This ends only the processes of our prefix.
  t.teardown(() => {
    for (const flag of ['-k', '-w'])
      spawnSync('wineserver', [flag], { env: { ...process.env, ...variables } });
  });
  return (...args: string[]) => runProgram(folder, ['wine', windowsNode ?? '', ...args], variables);
}

testWithWine('the main job passes under Wine, and its data moves to and from Linux', async t => {
  t.timeout(20 * 60_000);
  const folder = createFolder(t);
  const runOnWindows = prepareWine(t, folder);
  const runOnLinux = (...args: string[]) => runProgram(folder, [process.execPath, ...args]);
  const [fromWindows, fromLinux] = [join(folder, 'from Windows'), join(folder, 'from Linux')];

  const output = await runOnWindows(mainJob, `Z:${fromWindows}`);
  t.regex(output, new RegExp(`win32 selects ${listTestFiles().filter(isQuick).length} files`));
  t.regex(output, /: done/);
  t.regex(await runOnLinux(reopen, fromWindows), /linux has read the data/);

  await runOnLinux(mainJob, fromLinux);
  t.regex(await runOnWindows(reopen, `Z:${fromLinux}`), /win32 has read the data/);
});
