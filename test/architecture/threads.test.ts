import test from 'ava';
import { readSources } from './sources.ts';

const sources = readSources('src');
const listFiles = (pattern: RegExp): string[] =>
  sources
    .filter(({ text }) => pattern.test(text))
    .map(({ path }) => path.slice('src/'.length))
    .sort((a, b) => (a < b ? -1 : 1));

test('every thread has a channel of its own, and a time limit', t => {
  const threadImport =
    /import [^;]*(?:\b(?:Worker|parentPort|workerData)\b|\*)[^;]*worker_threads'/;
  t.deepEqual(listFiles(threadImport), ['common/platform/thread-channel.ts']);
  // The first only supervises a process, and limits the time of each of its calls.
  t.deepEqual(listFiles(/import [^;]*\bstartThread\b/), [
    'cli/machines/code-process.ts',
    'common/platform/thread.ts',
  ]);
});

test('every parent ignores foreign messages on the IPC channel of its child', t => {
  t.deepEqual(listFiles(/stdio:.*'ipc'|\bfork\(/), [
    // It reads the channel with `openIpcChannel`.
    'cli/run/agent-process.ts',
    'launcher/server-process.ts',
  ]);
  t.deepEqual(listFiles(/isOwnMessage</), [
    'launcher/server-process.ts',
    'orchestrator/daemon/control.ts',
  ]);
});

test('every program whose output a caller awaits has a time limit', t => {
  const callers = sources.filter(({ text }) =>
    /import [^;]*\b(?:exec|spawnSync|execSync|execFile|execFileSync)\b[^;]*child_process'/.test(
      text,
    ),
  );
  t.true(callers.length > 0);
  for (const { path, text } of callers) t.regex(text, /\btimeout: /, path);
});
