import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

const stopTimeoutMs = 10_000;

/** False if the process has exited or could not be spawned. */
export const isChildRunning = ({ pid, exitCode, signalCode }: ChildProcess): boolean =>
  pid !== undefined && exitCode === null && signalCode === null;

/** Asks a child to stop, and kills it after `timeoutMs` (default: 10 s). Resolves when it exits. */
export async function stopChild(child: ChildProcess, timeoutMs = stopTimeoutMs): Promise<void> {
  if (!isChildRunning(child)) return;
  const exited = once(child, 'exit');
  // On Windows, SIGTERM kills at once. Our programs also stop when their IPC channel closes.
  if (process.platform === 'win32' && child.connected) child.disconnect();
  else child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
  await exited;
  clearTimeout(timer);
}
