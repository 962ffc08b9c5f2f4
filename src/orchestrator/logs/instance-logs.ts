import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { mebibyte } from '../../common/types.ts';
import type { Driver, Work } from '../spec/driver.ts';
import { unitWorkShape } from '../spec/unit-spec.ts';
import { discard, discardedPrefix, removeLater } from './discard.ts';
import { formerFilesOf, outputOf } from './log-files.ts';

/* Maps log files to deployments and services, even after the cluster has removed the instance. */

const keptMs = 7 * 24 * 60 * 60 * 1000;
/** Limit on the total log size of ended instances. The oldest logs are deleted first. */
const keptMaxBytes = 1024 * mebibyte;

const recordShape = z.object({
  instance: z.string(),
  deployment: z.string(),
  services: z.array(z.string()),
});
type OutputRecord = z.output<typeof recordShape>;
const recordPattern = /\.output\.json$/;

/** Selects the instances whose logs to read. */
export type OutputChoice = {
  readonly deployment: string;
  readonly service?: string | undefined;
  readonly instance?: string | undefined;
};

export class InstanceOutputs {
  readonly #folder: string;
  readonly #records: Map<string, OutputRecord>;

  constructor(folder: string) {
    this.#folder = folder;
    this.#records = new Map(recordsIn(folder).map(record => [record.instance, record]));
    // Finish any deletions that the previous agent left incomplete.
    for (const name of existsSync(folder) ? readdirSync(folder) : []) {
      if (name.startsWith(discardedPrefix)) removeLater(join(folder, name));
    }
  }

  /** Wraps a driver so that every instance it starts is recorded. */
  noting(driver: Driver): Driver {
    return {
      problem: () => driver.problem(),
      version: () => driver.version(),
      found: () => driver.found(),
      start: async (work, isUnwanted) => {
        this.#note(work);
        return driver.start(work, isUnwanted);
      },
    };
  }

  /** Returns the matching instances that have logs on this node. */
  find({ deployment, service, instance }: OutputChoice): string[] {
    return [...this.#records.values()]
      .filter(one => one.deployment === deployment)
      .filter(one => service === undefined || one.services.includes(service))
      .filter(one => instance === undefined || one.instance === instance)
      .map(one => one.instance);
  }

  pathOf(instance: string): string {
    return outputOf(this.#folder, instance);
  }

  /**
   * Deletes the logs of ended instances that exceed the age or size limit. For other ended
   * instances, deletes everything except the logs.
   *
   * @param active instances that still exist in the cluster and may be restarted here.
   */
  sweep(known: ReadonlySet<string>): void {
    const ended = [...this.#records.keys()]
      .filter(instance => !known.has(instance))
      .map(instance => ({ instance, ...this.#sizeOf(instance) }))
      .sort((a, b) => b.writtenAtMs - a.writtenAtMs);
    let sizeBytes = 0;
    for (const one of ended) {
      sizeBytes += one.sizeBytes;
      const isOld = Date.now() - one.writtenAtMs > keptMs;
      if (isOld || sizeBytes > keptMaxBytes) this.#remove(one.instance);
      else this.#tidy(one.instance);
    }
  }

  /** Deletes everything in the instance's directory except its log files. */
  #tidy(instance: string): void {
    const home = join(this.#folder, instance);
    const output = this.pathOf(instance);
    const kept = [output, ...formerFilesOf(output)].map(path => basename(path));
    const names = existsSync(home) ? readdirSync(home) : [];
    for (const name of names) if (!kept.includes(name)) this.#discard(join(home, name));
  }

  #discard(path: string): void {
    try {
      discard(path, this.#folder);
    } catch {
      // The path is missing, or the service left it without permission to rename.
      removeLater(path);
    }
  }

  #remove(instance: string): void {
    this.#discard(join(this.#folder, instance));
    rmSync(this.#recordOf(instance), { force: true });
    this.#records.delete(instance);
  }

  #recordOf(instance: string): string {
    return join(this.#folder, `${instance}.output.json`);
  }

  #sizeOf(instance: string): { readonly sizeBytes: number; readonly writtenAtMs: number } {
    const path = this.pathOf(instance);
    const files = [this.#recordOf(instance), path, ...formerFilesOf(path)];
    const stats = files.flatMap(file => statSync(file, { throwIfNoEntry: false }) ?? []);
    return {
      sizeBytes: stats.reduce((sum, { size }) => sum + size, 0),
      writtenAtMs: Math.max(...stats.map(({ mtimeMs }) => mtimeMs)),
    };
  }

  #note({ instance, deployment, content }: Work): void {
    const services = unitWorkShape.parse(JSON.parse(content)).services.map(({ name }) => name);
    // Instance IDs are eventually reused, so delete the logs of another deployment's instance.
    const known = this.#records.get(instance);
    if (known !== undefined && known.deployment !== deployment) this.#remove(instance);
    const record: OutputRecord = { instance, deployment, services };
    writeFileSync(this.#recordOf(instance), JSON.stringify(record), { mode: 0o600 });
    this.#records.set(instance, record);
  }
}

function recordsIn(folder: string): OutputRecord[] {
  if (!existsSync(folder)) return [];
  const names = readdirSync(folder).filter(name => recordPattern.test(name));
  return names.flatMap(name => {
    try {
      const record = recordShape.parse(JSON.parse(readFileSync(join(folder, name), 'utf8')));
      // Services can write here too, and `instance` decides which directory is deleted later, so it
      // must match the file name.
      return name === `${record.instance}.output.json` ? [record] : [];
    } catch {
      // Skip a record that was only partly written, for example on a full disk.
      return [];
    }
  });
}
