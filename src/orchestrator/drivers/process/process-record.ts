import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { serviceSpecSchema } from '../../spec/unit-spec.ts';
import {
  hasLiveProcess,
  isZombie,
  listPids,
  parseStatFields,
  readBootId,
  sendSignal,
  tryReadText,
} from './process-table.ts';

/* On-disk records of service processes, which let a restarted agent adopt them. */

const processRecordSchema = z.object({
  instance: z.string(),
  epoch: z.number().int(),
  service: z.string(),
  /** Names of the instance's long-running services, excluding one-off init services. */
  lasting: z.array(z.string()),
  /** 0 if the record was written before the process was spawned. */
  pid: z.number().int().nonnegative(),
  /** Process start time in clock ticks since boot, used to detect PID reuse. */
  startedAt: z.string(),
  /** The machine's boot ID. Missing in records written by older versions. */
  boot: z.string().optional(),
  stopGraceMs: z.number(),
  stopSignal: z.string(),
  /** Memory limit for the entire process group, or 0 for no limit. */
  memoryMib: z.number(),
  health: serviceSpecSchema.shape.health,
  /**
   * The process's initial environment, used for health checks. It is stored because programs that
   * set their process title overwrite /proc/PID/environ. Missing in records written by older
   * versions.
   */
  environment: z.record(z.string(), z.string().optional()).optional(),
  addresses: z.array(z.object({ service: z.string(), port: z.number(), address: z.string() })),
});
export type ProcessRecord = z.output<typeof processRecordSchema>;
type RecordKey = Pick<ProcessRecord, 'instance' | 'service'>;

const recordFilePattern = /\.process\.json$/;
/** Returns the service's home directory. The agent keeps its own files outside it. */
export const getHomePath = (folder: string, instance: string): string =>
  join(folder, instance, 'home');

const getRecordPath = (folder: string, { instance, service }: RecordKey): string =>
  join(folder, `${instance}.${encodeURIComponent(service)}.process.json`);

/** Replaces the record atomically, since the agent may be killed at any time. */
export function writeRecord(folder: string, record: ProcessRecord): void {
  const path = getRecordPath(folder, record);
  writeFileSync(`${path}.new`, JSON.stringify(record), { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

export const removeRecord = (folder: string, recordKey: RecordKey): void =>
  rmSync(getRecordPath(folder, recordKey), { force: true });

/** Reads all valid records. Invalid ones identify no process and are skipped. */
export function readRecords(folder: string): readonly ProcessRecord[] {
  if (!existsSync(folder)) return [];
  const names = readdirSync(folder).filter(name => recordFilePattern.test(name));
  return names.flatMap(name => {
    const text = tryReadText(join(folder, name));
    try {
      return text === undefined ? [] : [processRecordSchema.parse(JSON.parse(text))];
    } catch {
      return [];
    }
  });
}

/**
 * Returns a process's start time, or undefined if it does not exist or is a zombie. Throws if /proc
 * cannot be read, as do `isAlive`, `isGroupAlive`, `findStrayPids` and `signalGroup`.
 */
export function readStartTime(pid: number): string | undefined {
  const fields = parseStatFields(tryReadText(`/proc/${pid}/stat`) ?? '');
  return isZombie(fields[0]) ? undefined : fields[19];
}

export const isAlive = ({ pid, startedAt }: ProcessRecord): boolean =>
  readStartTime(pid) === startedAt;

/** Returns true if any process in the recorded process group is still running. */
export function isGroupAlive({ pid, startedAt, boot }: ProcessRecord): boolean {
  // Signalling PID 0 would hit the agent's own process group.
  if (pid === 0) return false;
  // After a reboot, the same ID belongs to an unrelated group.
  if (boot !== undefined && boot !== readBootId()) return false;
  const currentStartTime = readStartTime(pid);
  // The PID has been reused, which can only happen once the original group is empty.
  if (currentStartTime !== undefined && currentStartTime !== startedAt) return false;
  return currentStartTime !== undefined || hasLiveProcess(pid);
}

/**
 * Finds descendants that left the service's process group. They are recognised by their inherited
 * environment, whose HOME is unique to the instance.
 */
export function findStrayPids(
  { instance, epoch, service }: ProcessRecord,
  folder: string,
): number[] {
  // Older releases used the instance directory itself as HOME, so match that path too.
  const homeVariables = [getHomePath(folder, instance), join(folder, instance)].map(
    home => `HOME=${home}`,
  );
  const markerVariables = [`SERVICE_EPOCH=${epoch}`, `SERVICE_NAME=${service}`];
  return listPids().filter(pid => {
    const variables = new Set(tryReadText(`/proc/${pid}/environ`)?.split('\0'));
    return (
      markerVariables.every(marker => variables.has(marker)) &&
      homeVariables.some(home => variables.has(home))
    );
  });
}

/** Signals the process group. Returns false if it no longer exists. */
export function signalGroup(record: ProcessRecord, signal: NodeJS.Signals): boolean {
  const groupExists = isGroupAlive(record);
  if (groupExists) sendSignal(-record.pid, signal);
  return groupExists;
}
