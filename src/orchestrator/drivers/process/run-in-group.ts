import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { sendSignal } from './process-table.ts';

/**
 * Runs a program in its own process group, then kills the group. Resolves with the exit code, the
 * signal, or 'timeout' on timeout. A timeout of 0 means no limit.
 */
export async function runInGroup(
  [program = '', ...args]: readonly string[],
  { timeoutMs, ...options }: SpawnOptions & { readonly timeoutMs: number },
): Promise<number | NodeJS.Signals | 'timeout'> {
  const child = spawn(program, args, { ...options, detached: true, stdio: 'ignore' });
  let hasTimedOut = false;
  const killGroup = (): void => {
    if (child.pid !== undefined) sendSignal(-child.pid, 'SIGKILL');
  };
  const onTimeout = (): void => {
    hasTimedOut = true;
    killGroup();
  };
  const timer = timeoutMs === 0 ? undefined : setTimeout(onTimeout, timeoutMs);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
    return hasTimedOut ? 'timeout' : (code ?? signal);
  } finally {
    clearTimeout(timer);
    killGroup();
  }
}
