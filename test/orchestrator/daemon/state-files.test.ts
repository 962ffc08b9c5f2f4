import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { replacePreviousAgent } from '../../../src/orchestrator/daemon/state-files.ts';
import { overwriteInPlace } from '../../../src/orchestrator/drivers/overwrite.ts';
import { readStartTime } from '../../../src/orchestrator/drivers/process/process-record.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { moduleUrl, runWithUlimit } from '../drivers/ulimit.ts';

/* Tests that the agent's state files are safe on a full disk. */

function createTempDir(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

test('overwriteInPlace() pads shorter JSON content to the existing file size and grows the file for longer content', t => {
  const path = join(createTempDir(t), 'text');
  overwriteInPlace(path, '{"lease":1}');
  const { size } = statSync(path);
  for (const lease of [1e15, 2]) {
    overwriteInPlace(path, JSON.stringify({ lease }));
    t.deepEqual(JSON.parse(readFileSync(path, 'utf8')), { lease });
    t.is(statSync(path).size, size);
  }
  const longJson = JSON.stringify('ü'.repeat(size));
  overwriteInPlace(path, longJson);
  t.is(readFileSync(path, 'utf8'), longJson);
  overwriteInPlace(path, '3');
  t.is(JSON.parse(readFileSync(path, 'utf8')), 3);
});

testOnLinux('/proc')(
  'replacePreviousAgent() kills the previous agent process, but leaves it running if the PID file agent.json cannot be written',
  async t => {
    const folder = createTempDir(t);
    const path = join(folder, 'agent.json');
    const previousAgent = spawn('sleep', ['60']);
    t.teardown(() => previousAgent.kill());
    const { pid = 0 } = previousAgent;
    writeFileSync(path, JSON.stringify({ pid, startedAt: readStartTime(pid) }));
    const script = `import { replacePreviousAgent } from '${moduleUrl('orchestrator/daemon/state-files')}';
    await replacePreviousAgent('${folder}').catch(({ code }) => console.log(code));`;
    t.is(runWithUlimit('-f 0', script), 'EFBIG\n');
    t.not(readStartTime(pid), undefined);
    await replacePreviousAgent(folder);
    t.is(readStartTime(pid), undefined);
    t.is(JSON.parse(readFileSync(path, 'utf8')).pid, process.pid);
  },
);
