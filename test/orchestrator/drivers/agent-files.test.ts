import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { takeOver } from '../../../src/orchestrator/daemon/state-files.ts';
import { overwrite } from '../../../src/orchestrator/drivers/overwrite.ts';
import { startOf } from '../../../src/orchestrator/drivers/process/process-record.ts';
import { moduleOf, sayLimited } from './limited.ts';

/* Tests that the agent's state files are safe on a full disk. */

function folderFor(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

test('overwrite replaces the content without shrinking the file', t => {
  const path = join(folderFor(t), 'text');
  overwrite(path, '{"lease":1}');
  const { size } = statSync(path);
  for (const lease of [1e15, 2]) {
    overwrite(path, JSON.stringify({ lease }));
    t.deepEqual(JSON.parse(readFileSync(path, 'utf8')), { lease });
    t.is(statSync(path).size, size);
  }
  const long = JSON.stringify('ü'.repeat(size));
  overwrite(path, long);
  t.is(readFileSync(path, 'utf8'), long);
  overwrite(path, '3');
  t.is(JSON.parse(readFileSync(path, 'utf8')), 3);
});

test('takeOver kills the previous agent only if the owner file is writable', async t => {
  const folder = folderFor(t);
  const path = join(folder, 'agent.json');
  const before = spawn('sleep', ['60']);
  t.teardown(() => before.kill());
  const { pid = 0 } = before;
  writeFileSync(path, JSON.stringify({ pid, startedAt: startOf(pid) }));
  const script = `import { takeOver } from '${moduleOf('orchestrator/daemon/state-files')}';
    await takeOver('${folder}').catch(({ code }) => console.log(code));`;
  t.is(sayLimited('-f 0', script), 'EFBIG\n');
  t.not(startOf(pid), undefined);
  await takeOver(folder);
  t.is(startOf(pid), undefined);
  t.is(JSON.parse(readFileSync(path, 'utf8')).pid, process.pid);
});
