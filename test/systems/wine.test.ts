import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { isQuick, listTestFiles } from '../stages/stages.ts';
import { createFolder, mainJob, reopen, runProgram } from './run-program.ts';

/* Runs the Windows build of Node.js under Wine. */

const windowsNode = process.env['WINDOWS_NODE'];
const testWithWine = testUnless(
  missingProgram('wine') ?? (windowsNode ? undefined : 'WINDOWS_NODE does not name a node.exe'),
);

/** Sets up Wine in `folder`, and returns a function that runs Node.js in it. */
async function prepareWine(t: ExecutionContext, folder: string) {
  // Wine 8 lacks the socket option for the keep-alive delay, so every connection would fail.
  const script = join(folder, 'no-keep-alive.cjs');
  writeFileSync(script, "process.binding('tcp_wrap').TCP.prototype.setKeepAlive = () => 0;");
  const variables = {
    WINEPREFIX: join(folder, 'wine'),
    WINEDEBUG: '-all',
    WINEDLLOVERRIDES: 'mscoree,mshtml=',
    NODE_OPTIONS: `--no-deprecation --require "Z:${script}"`,
  };
  // This ends only the processes of our prefix.
  t.teardown(() => {
    for (const flag of ['-k', '-w'])
      spawnSync('wineserver', [flag], { env: { ...process.env, ...variables } });
  });
  const wine = (...args: string[]) => runProgram(folder, ['wine', ...args], variables);
  await wine('reg', 'add', 'HKCU\\Software\\Wine', '/v', 'Version', '/d', 'win10', '/f');
  return (...args: string[]) => wine(windowsNode ?? '', ...args);
}

testWithWine('the main job passes under Wine, and its data moves to and from Linux', async t => {
  t.timeout(20 * 60_000);
  const folder = createFolder(t);
  const runOnWindows = await prepareWine(t, folder);
  const runOnLinux = (...args: string[]) => runProgram(folder, [process.execPath, ...args]);
  const [fromWindows, fromLinux] = [join(folder, 'from Windows'), join(folder, 'from Linux')];

  const output = await runOnWindows(mainJob, `Z:${fromWindows}`);
  t.regex(output, new RegExp(`win32 selects ${listTestFiles().filter(isQuick).length} files`));
  t.regex(output, /: done/);
  t.regex(await runOnLinux(reopen, fromWindows), /linux has read the data/);

  await runOnLinux(mainJob, fromLinux);
  t.regex(await runOnWindows(reopen, `Z:${fromLinux}`), /win32 has read the data/);
});
