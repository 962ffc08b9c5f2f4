import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { serviceWorkShape } from '../../spec/unit-spec.ts';
import {
  allPids,
  bootId,
  hasLiving,
  isOver,
  sendSignal,
  statFields,
  textOf,
} from './process-table.ts';

/* Which process runs a service, for an agent that was not there when it was started. */

const recordShape = z.object({
  instance: z.string(),
  epoch: z.number().int(),
  service: z.string(),
  /** All services of the unit that are to run as long as it does. */
  lasting: z.array(z.string()),
  /** 0: it was about to be started. */
  pid: z.number().int().nonnegative(),
  /** In ticks since the machine was started: numbers of processes come again. */
  startedAt: z.string(),
  /** Of the machine; undefined: an older version has written it. */
  boot: z.string().optional(),
  stopGraceMs: z.number(),
  stopSignal: z.string(),
  /** With all that it starts; 0: as much as there is. */
  memoryMib: z.number(),
  health: serviceWorkShape.shape.health,
  /**
   * With which it was started, for its health checks: programs that show in their title what they
   * do write it over what the system knows. Undefined: an older version has written it.
   */
  environment: z.record(z.string(), z.string().optional()).optional(),
  addresses: z.array(z.object({ service: z.string(), port: z.number(), address: z.string() })),
});
export type ProcessRecord = z.output<typeof recordShape>;
type Owner = Pick<ProcessRecord, 'instance' | 'service'>;

const recordPattern = /\.process\.json$/;
/** In which a service begins, and may do as it likes: what we write lies outside. */
export const homeOf = (folder: string, instance: string): string => join(folder, instance, 'home');

const pathOf = (folder: string, { instance, service }: Owner): string =>
  join(folder, `${instance}.${encodeURIComponent(service)}.process.json`);

/** Whole at every moment: an agent may be killed in the middle of it. */
export function writeRecord(folder: string, record: ProcessRecord): void {
  const path = pathOf(folder, record);
  writeFileSync(`${path}.new`, JSON.stringify(record), { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

export const removeRecord = (folder: string, owner: Owner): void =>
  rmSync(pathOf(folder, owner), { force: true });

/** All that are whole; of others, nobody knows a process. */
export function recordsIn(folder: string): readonly ProcessRecord[] {
  if (!existsSync(folder)) return [];
  const names = readdirSync(folder).filter(name => recordPattern.test(name));
  return names.flatMap(name => {
    const text = textOf(join(folder, name));
    try {
      return text === undefined ? [] : [recordShape.parse(JSON.parse(text))];
    } catch {
      return [];
    }
  });
}

/**
 * When the process was started; undefined when there is none, or only what is left of one. Throws,
 * like all below, when nobody can say.
 */
export function startOf(pid: number): string | undefined {
  const fields = statFields(textOf(`/proc/${pid}/stat`) ?? '');
  return isOver(fields[0]) ? undefined : fields[19];
}

export const isAlive = ({ pid, startedAt }: ProcessRecord): boolean => startOf(pid) === startedAt;

/** Whether anything runs that the process has started, itself included. */
export function hasGroup({ pid, startedAt, boot }: ProcessRecord): boolean {
  // By its number, the system would take it for our own group.
  if (pid === 0) return false;
  // Numbers begin anew with the machine: the group would be somebody else's.
  if (boot !== undefined && boot !== bootId()) return false;
  const start = startOf(pid);
  // Another process has the number: so nothing is left of the group.
  if (start !== undefined && start !== startedAt) return false;
  return start !== undefined || hasLiving(pid);
}

/**
 * What it has started in groups of their own: they have its environment, which names its folder,
 * and nobody else's.
 */
export function straysOf({ instance, epoch, service }: ProcessRecord, folder: string): number[] {
  // The second one is what older versions have called its home.
  const homes = [homeOf(folder, instance), join(folder, instance)].map(home => `HOME=${home}`);
  const marks = [`SERVICE_EPOCH=${epoch}`, `SERVICE_NAME=${service}`];
  return allPids().filter(pid => {
    const known = new Set(textOf(`/proc/${pid}/environ`)?.split('\0'));
    return marks.every(mark => known.has(mark)) && homes.some(home => known.has(home));
  });
}

/** Whether there was anybody to hear it. */
export function signalGroup(record: ProcessRecord, signal: NodeJS.Signals): boolean {
  const isThere = hasGroup(record);
  if (isThere) sendSignal(-record.pid, signal);
  return isThere;
}
