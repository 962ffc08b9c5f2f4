import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import type { LogPage } from '../../formats/log-page.ts';
import type { ClockStep } from '../../machines/runtime/apply/log-clock.ts';
import { type Command, decodeCommand } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

export type StoredEntry = LogPage['entries'][number];

/** A `setClock` command is a code and two numbers, so larger entries need not be decoded. */
const clockStepMaxBytes = 32;

const bookkeepingOps: ReadonlySet<Operation['op'] | undefined> = new Set([
  'auth.recordBackup',
  'auth.recordBackupKind',
  'auth.recordTokenUse',
] as const);

/** Returns the step of the leader's wall clock that an entry records, if any. */
export function readClockStep(entry: StoredEntry): ClockStep | undefined {
  const command = entry.payload.length > clockStepMaxBytes ? undefined : readCommand(entry);
  return command?.type === 'setClock' ? command : undefined;
}

/** Whether an entry changes no data. The backup's own reports are such entries. */
export function isBookkeeping(entry: StoredEntry): boolean {
  if (entry.kind === 'noop') return true;
  const command = readCommand(entry);
  const [only, ...others] = command?.type === 'tick' ? command.operations : [];
  return others.length === 0 && bookkeepingOps.has(only?.op);
}

/** Compares two entries of one index. A cluster that is rolled back repeats its terms too. */
export const isSameEntry = (a: StoredEntry, b: StoredEntry): boolean =>
  a.term === b.term && a.wallMs === b.wallMs && Buffer.compare(a.payload, b.payload) === 0;

function readCommand({ kind, payload }: StoredEntry): Command | undefined {
  try {
    return kind === 'noop' ? undefined : decodeCommand(payload);
  } catch (error) {
    // The servers may be newer than this program, which still stores their entries.
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}
