import { execFile } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { readCodeBlocks } from '../docs/pages.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

const read = (heading: string) => readCodeBlocks('docs/quick-start.md', heading);

testUnless(missingProgram('pwsh'))("the quick start's commands work in PowerShell", async t => {
  const { folder: cwd } = await TestCluster.start(t, { count: 1 });
  symlinkSync(resolve('dist'), join(cwd, 'dist'));
  const env = {
    ...process.env,
    GOSSIP_RAFT_CONFIG: 'n0.json',
    DOTNET_SYSTEM_GLOBALIZATION_INVARIANT: '1',
    POWERSHELL_TELEMETRY_OPTOUT: '1',
  };
  const [, , abbreviation, status = ''] = read('Start a cluster');
  const run = async (commands: string): Promise<string> => {
    const script = `${abbreviation}\n${commands}\nexit $LASTEXITCODE`;
    return (await promisify(execFile)('pwsh', ['-NoProfile', '-Command', script], { cwd, env }))
      .stdout;
  };
  t.regex(await run(status), /^cluster /);

  const [put, log = '', entries] = read('Append to the journal');
  await run(put);
  t.is(await run(log), entries ?? '');
  const [setAndGet, value] = read('Store a key');
  t.is(await run(setAndGet), value ?? '');

  // PowerShell reads an argument such as `7d` as a number.
  const [backUp, restore = ''] = read('Restore to a point in time');
  await run(backUp.replace(' --follow', ''));
  const restored = await run(restore.replace(/ --at \S+/, ''));
  t.regex(restored, /restored n0 .*1 keys and 2 entries/);
});
