import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { lockDirectory } from '../../../src/storage/fs/directory-lock.ts';
import { missingNamespaces, testUnless } from '../../fixtures/prerequisites.ts';

const unshareCommand = ['unshare', '--pid', '--net', '--kill-child', '--mount-proc'];
const lockers = {
  server: ['../../../src/storage/fs/directory-lock.js', 'lockDirectory'],
  agent: ['../../../src/orchestrator/daemon/state-files.js', 'replacePreviousAgent'],
} as const;

function createDirectory(t: ExecutionContext): string {
  const path = mkdtempSync(join(tmpdir(), 'gossip-raft-lock-'));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
}

/** Starts a process that tries to lock the directory whenever `lock` is called. */
async function startContender(
  t: ExecutionContext,
  path: string,
  kind: keyof typeof lockers = 'server',
  wrapper: readonly string[] = [],
) {
  const [file, name] = lockers[kind];
  const script = `import { ${name} as lock } from '${new URL(file, import.meta.url)}';
    process.stdin.on('data', async () => {
      try { await lock(process.argv[1]); console.log('locked'); }
      catch (error) { console.log(error.message); }
    });
    console.log('ready');`;
  const [program = '', ...args] = [
    ...wrapper,
    process.execPath,
    '--input-type=module',
    '-e',
    script,
    path,
  ];
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  t.teardown(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  const lock = async (): Promise<string> => {
    child.stdin.write('\n');
    return String(await once(child.stdout, 'data')).trim();
  };
  return { child, lock };
}

test.serial(
  'a suspended process keeps the directory lock, and a killed process loses it immediately',
  async t => {
    const path = createDirectory(t);
    const { child, lock } = await startContender(t, path);
    t.is(await lock(), 'locked');
    child.kill('SIGSTOP');
    t.throws(() => lockDirectory(path), { message: new RegExp(`in use by process ${child.pid};`) });
    child.kill('SIGKILL');
    await once(child, 'exit');
    t.notThrows(() => lockDirectory(path).release());
  },
);

test.serial(
  'exactly one of several racing processes acquires the directory lock of a killed process',
  async t => {
    const path = createDirectory(t);
    const contenders = await Promise.all(Array.from({ length: 6 }, () => startContender(t, path)));
    while (contenders.length > 0) {
      const results = await Promise.all(contenders.map(({ lock }) => lock()));
      t.deepEqual(
        results.filter(result => !result.includes('is in use')),
        ['locked'],
      );
      for (const { child } of contenders.splice(results.indexOf('locked'), 1)) {
        child.kill('SIGKILL');
        await once(child, 'exit');
      }
    }
  },
);

for (const kind of ['server', 'agent'] as const) {
  testUnless(missingNamespaces())(
    `the ${kind}’s directory lock excludes a process in another PID and network namespace until the holder exits`,
    async t => {
      const path = createDirectory(t);
      const first = await startContender(t, path, kind, unshareCommand);
      const second = await startContender(t, path, kind, unshareCommand);
      t.is(await first.lock(), 'locked');
      t.regex(await second.lock(), /is in use by/);
      // The process ends without releasing anything, as in a crash.
      first.child.stdin.end();
      await once(first.child, 'exit');
      t.is(await second.lock(), 'locked');
    },
  );
}
