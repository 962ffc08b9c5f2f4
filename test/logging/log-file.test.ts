import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { LogFile } from '../../src/logging/log-file.ts';
import { testOnPosix } from '../fixtures/prerequisites.ts';

function createLog(t: ExecutionContext) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-log-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'n0.log');
  const file = new LogFile(path, count => `lost ${count}\n`);
  const write = (line: string): Promise<void> => {
    file.write(`${line}\n`);
    return file.flushed();
  };
  return { folder, path, write };
}

testOnPosix('symlinks')(
  'a log file resumes after failed writes, and says how many lines were lost',
  async t => {
    const { folder, path, write } = createLog(t);
    symlinkSync(join(folder, 'missing', 'file'), path);
    await write('a');
    await write('b');
    rmSync(path);
    await write('c');
    t.is(readFileSync(path, 'utf8'), 'lost 2\nc\n');
  },
);

test('a log file rotates at 10 MiB and keeps four older files', async t => {
  const { folder, path, write } = createLog(t);
  for (let count = 1; count <= 6; count += 1) {
    await write(`file ${count}`);
    truncateSync(path, 10 * mebibyte);
    await write('last');
  }
  t.deepEqual(readdirSync(folder).sort(), [
    'n0.1.log',
    'n0.2.log',
    'n0.3.log',
    'n0.4.log',
    'n0.log',
  ]);
  t.true(readFileSync(join(folder, 'n0.4.log'), 'utf8').startsWith('file 3\n'));
});
