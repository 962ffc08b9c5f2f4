import { join } from 'node:path';
import test from 'ava';
import { createFolder, mainJob, preload, runProgram } from '../systems/run-program.ts';

test('the main job passes under the file rules of Windows, with a virus scanner', async t => {
  const folder = createFolder(t);
  const command = [process.execPath, mainJob, join(folder, 'job')];
  const output = await runProgram(folder, command, { NODE_OPTIONS: preload('windows-rules.js') });
  t.regex(output, /win32 selects.*: done/s);
});
