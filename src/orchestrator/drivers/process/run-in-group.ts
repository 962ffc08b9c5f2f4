import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { sendSignal } from './process-table.ts';

/**
 * Runs a program to its end, or for so long (0: however long it takes). What it has started ends
 * with it. Resolves with its exit code, or how else it ended.
 */
export async function runInGroup(
  [program = '', ...args]: readonly string[],
  { timeoutMs, ...options }: SpawnOptions & { readonly timeoutMs: number },
): Promise<number | NodeJS.Signals | 'late'> {
  const child = spawn(program, args, { ...options, detached: true, stdio: 'ignore' });
  let isLate = false;
  const end = (): void => {
    if (child.pid !== undefined) sendSignal(-child.pid, 'SIGKILL');
  };
  const giveUp = (): void => {
    isLate = true;
    end();
  };
  const timer = timeoutMs === 0 ? undefined : setTimeout(giveUp, timeoutMs);
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
    return isLate ? 'late' : (code ?? signal);
  } finally {
    clearTimeout(timer);
    end();
  }
}
