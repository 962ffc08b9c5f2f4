import { readdirSync, readFileSync } from 'node:fs';

/* What Linux tells of the processes of the machine. */

const gone: readonly (string | undefined)[] = ['ENOENT', 'ESRCH'];
const foreign: readonly (string | undefined)[] = ['EACCES', 'EPERM'];

/** A process has ended, or its file was removed. */
export const isGone = (error: unknown): boolean =>
  gone.includes((error as NodeJS.ErrnoException).code);
const isForeign = (error: unknown): boolean =>
  foreign.includes((error as NodeJS.ErrnoException).code);

/**
 * Undefined where nothing is, or nothing of ours. Throws when nobody can say: with too many open
 * files, all that runs would count as ended.
 */
export function textOf(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (isGone(error) || isForeign(error)) return undefined;
    throw error;
  }
}

/** Tells one start of the machine from the next. */
export const bootId = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

/** Whether any process of the group runs; others wait for a parent that never asks after them. */
export const hasLiving = (group: number): boolean =>
  allProcesses().some(one => one.group === group && !isOver(one.state));

/** What is left of a process that has ended. */
export const isOver = (state: string | undefined): boolean => state === 'Z' || state === 'X';

/** The numbers of all processes. */
export const allPids = (): number[] =>
  readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(Number);

export function allProcesses() {
  return allPids().flatMap(pid => {
    const stat = textOf(`/proc/${pid}/stat`);
    if (stat === undefined) return [];
    const fields = statFields(stat);
    return { pid, state: fields[0], group: Number(fields[2]), resident: Number(fields[21]) };
  });
}

/** What the system tells of a process behind its name: from its state on. */
export function statFields(stat: string): readonly string[] {
  // The name of the program stands in brackets, and may hold some itself.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** A group is named by its number below 0. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended meanwhile.
  }
}
