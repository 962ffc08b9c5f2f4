import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tryLock } from '../../../src/common/platform/flock.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';

function findDescriptor(path: string): number {
  const name = readdirSync('/proc/self/fd').find(candidate => {
    try {
      return realpathSync(`/proc/self/fd/${candidate}`) === path;
    } catch {
      return false;
    }
  });
  return Number(name);
}

testOnLinux('/proc')('release frees a lock whose descriptor a child process still holds', t => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'gossip-raft-flock-')));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const lock = tryLock(directory, 'exclusive');
  const child = spawn('sleep', ['60'], { stdio: [findDescriptor(directory), 'ignore', 'ignore'] });
  t.teardown(() => child.kill());
  t.is(tryLock(directory, 'exclusive'), undefined);
  lock?.release();
  const next = tryLock(directory, 'exclusive');
  t.truthy(next);
  next?.release();
});
