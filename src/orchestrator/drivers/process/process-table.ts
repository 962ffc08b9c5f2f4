import { readdirSync, readFileSync } from 'node:fs';

/* Reads the Linux process table from /proc. */

const notFoundCodes: readonly (string | undefined)[] = ['ENOENT', 'ESRCH'];
const accessDeniedCodes: readonly (string | undefined)[] = ['EACCES', 'EPERM'];

/** Returns true if the error means that the process or file no longer exists. */
export const isNotFoundError = (error: unknown): boolean =>
  notFoundCodes.includes((error as NodeJS.ErrnoException).code);
const isAccessDenied = (error: unknown): boolean =>
  accessDeniedCodes.includes((error as NodeJS.ErrnoException).code);

/**
 * Returns a file's text, or undefined if it is missing or access is denied. Other errors are
 * thrown; otherwise EMFILE would make every running process appear to have exited.
 */
export function tryReadText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (isNotFoundError(error) || isAccessDenied(error)) return undefined;
    throw error;
  }
}

/** Returns an ID that changes on every boot of the machine. */
export const readBootId = (): string =>
  readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

/** Returns true if the group has a running process. Unreaped zombies do not count. */
export const hasLiveProcess = (group: number): boolean =>
  listProcesses().some(entry => entry.group === group && !isZombie(entry.state));

/** Returns true for the zombie and dead process states. */
export const isZombie = (state: string | undefined): boolean => state === 'Z' || state === 'X';

export const listPids = (): number[] =>
  readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(Number);

export function listProcesses() {
  return listPids().flatMap(pid => {
    const stat = tryReadText(`/proc/${pid}/stat`);
    if (stat === undefined) return [];
    const fields = parseStatFields(stat);
    return { pid, state: fields[0], group: Number(fields[2]), residentPages: Number(fields[21]) };
  });
}

/** Returns the fields of /proc/PID/stat that follow the program name, starting with the state. */
export function parseStatFields(stat: string): readonly string[] {
  // The program name is in parentheses and may itself contain them.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Signals a process, or a process group if `pid` is negative. */
export function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
