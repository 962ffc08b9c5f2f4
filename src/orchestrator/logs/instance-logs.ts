import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { mebibyte } from '../../common/types.ts';
import type { Driver, InstanceSpec } from '../spec/driver.ts';
import { unitSpecSchema } from '../spec/unit-spec.ts';
import { discardedPrefix, discardPath, removeInBackground } from './discard.ts';
import { instanceLogPath, listLogFiles } from './log-files.ts';
import { markLog } from './log-times.ts';

/* Maps log files to deployments and services, even after the cluster has removed the instance. */

const retentionMs = 7 * 24 * 60 * 60 * 1000;
/** Limit on the total log size of ended instances. The oldest logs are deleted first. */
const retentionMaxBytes = 1024 * mebibyte;

const recordSchema = z.object({
  instance: z.string(),
  deployment: z.string(),
  services: z.array(z.string()),
});
type LogRecord = z.output<typeof recordSchema>;
const recordFilePattern = /\.output\.json$/;

/** Selects the instances whose logs to read. */
export type LogSelector = {
  readonly deployment: string;
  readonly service?: string | undefined;
  readonly instance?: string | undefined;
};

export class InstanceLogs {
  readonly #folder: string;
  readonly #records: Map<string, LogRecord>;

  constructor(folder: string) {
    this.#folder = folder;
    this.#records = new Map(readRecords(folder).map(record => [record.instance, record]));
    // Finish any deletions that the previous agent left incomplete.
    for (const name of existsSync(folder) ? readdirSync(folder) : []) {
      if (name.startsWith(discardedPrefix)) removeInBackground(join(folder, name));
    }
  }

  /** Wraps a driver to record the deployment of each instance it starts, so logs can be found. */
  wrapDriver(driver: Driver): Driver {
    return {
      checkAvailability: () => driver.checkAvailability(),
      version: () => driver.version(),
      listRunning: () => driver.listRunning(),
      start: async (spec, signal) => {
        this.#writeRecord(spec);
        markLog(this.logPath(spec.instance), { startsRun: true });
        return driver.start(spec, signal);
      },
    };
  }

  /** Returns the matching instances that have logs on this node. */
  find({ deployment, service, instance }: LogSelector): string[] {
    return [...this.#records.values()]
      .filter(entry => entry.deployment === deployment)
      .filter(entry => service === undefined || entry.services.includes(service))
      .filter(entry => instance === undefined || entry.instance === instance)
      .map(entry => entry.instance);
  }

  /** Returns the names of the instance's services. */
  listServices(instance: string): readonly string[] {
    return this.#records.get(instance)?.services ?? [];
  }

  logPath(instance: string): string {
    return instanceLogPath(this.#folder, instance);
  }

  /**
   * Deletes the logs of ended instances that exceed the age or size limit. For other ended
   * instances, deletes everything except the logs.
   *
   * @param active instances that still exist in the cluster and may be restarted here.
   */
  sweep(activeInstances: ReadonlySet<string>): void {
    const endedInstances = [...this.#records.keys()]
      .filter(instance => !activeInstances.has(instance))
      .map(instance => ({ instance, ...this.#statLogs(instance) }))
      .sort((a, b) => b.writtenAtMs - a.writtenAtMs);
    let totalBytes = 0;
    for (const entry of endedInstances) {
      totalBytes += entry.sizeBytes;
      const isPastRetention = Date.now() - entry.writtenAtMs > retentionMs;
      if (isPastRetention || totalBytes > retentionMaxBytes) this.#remove(entry.instance);
      else this.#keepOnlyLogs(entry.instance);
    }
  }

  /** Deletes everything in the instance's directory except its log files. */
  #keepOnlyLogs(instance: string): void {
    const instanceDir = join(this.#folder, instance);
    const logNames = listLogFiles(this.logPath(instance)).map(path => basename(path));
    const names = existsSync(instanceDir) ? readdirSync(instanceDir) : [];
    for (const name of names) if (!logNames.includes(name)) this.#discard(join(instanceDir, name));
  }

  #discard(path: string): void {
    try {
      discardPath(path, this.#folder);
    } catch {
      // The rename failed because the path is missing or not writable, so delete it in place.
      removeInBackground(path);
    }
  }

  #remove(instance: string): void {
    this.#discard(join(this.#folder, instance));
    rmSync(this.#recordPath(instance), { force: true });
    this.#records.delete(instance);
  }

  #recordPath(instance: string): string {
    return join(this.#folder, `${instance}.output.json`);
  }

  #statLogs(instance: string): { readonly sizeBytes: number; readonly writtenAtMs: number } {
    const files = [this.#recordPath(instance), ...listLogFiles(this.logPath(instance))];
    const stats = files.flatMap(file => statSync(file, { throwIfNoEntry: false }) ?? []);
    return {
      sizeBytes: stats.reduce((sum, { size }) => sum + size, 0),
      writtenAtMs: Math.max(...stats.map(({ mtimeMs }) => mtimeMs)),
    };
  }

  #writeRecord({ instance, deployment, content }: InstanceSpec): void {
    const services = unitSpecSchema.parse(JSON.parse(content)).services.map(({ name }) => name);
    // Instance IDs are eventually reused, so delete the logs of another deployment's instance.
    const previousRecord = this.#records.get(instance);
    if (previousRecord !== undefined && previousRecord.deployment !== deployment)
      this.#remove(instance);
    const record: LogRecord = { instance, deployment, services };
    writeFileSync(this.#recordPath(instance), JSON.stringify(record), { mode: 0o600 });
    this.#records.set(instance, record);
  }
}

function readRecords(folder: string): LogRecord[] {
  if (!existsSync(folder)) return [];
  const names = readdirSync(folder).filter(name => recordFilePattern.test(name));
  return names.flatMap(name => {
    try {
      const record = recordSchema.parse(JSON.parse(readFileSync(join(folder, name), 'utf8')));
      // Require the instance ID to match the file name. Services can write to this directory, and a
      // forged ID could make the agent delete another directory.
      return name === `${record.instance}.output.json` ? [record] : [];
    } catch {
      // Skip a record that was only partly written, for example on a full disk.
      return [];
    }
  });
}
