import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { mebibyte } from '../../common/types.ts';
import type { Driver, Work } from '../spec/driver.ts';
import { unitWorkShape } from '../spec/unit-spec.ts';
import { discard, discardedPrefix, removeLater } from './discard.ts';
import { formerFilesOf, outputOf } from './log-files.ts';

/* Whose output is whose, also when the log has forgotten the instance. */

const keptMs = 7 * 24 * 60 * 60 * 1000;
/** Of all instances that have ended; the oldest go first. */
const keptMaxBytes = 1024 * mebibyte;

const recordShape = z.object({
  instance: z.string(),
  deployment: z.string(),
  services: z.array(z.string()),
});
type OutputRecord = z.output<typeof recordShape>;
const recordPattern = /\.output\.json$/;

/** Whose output somebody wants to read. */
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
    // The agent before may not have come to it.
    for (const name of existsSync(folder) ? readdirSync(folder) : []) {
      if (name.startsWith(discardedPrefix)) removeLater(join(folder, name));
    }
  }

  /** The same driver, which notes what it starts. */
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

  /** The instances whose output is here. */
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
   * What was written last long ago is read by nobody any more; of what has ended lately, only the
   * output is kept.
   *
   * @param known instances that the log still knows: they may be started again where they were.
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

  /** Leaves what people may still read. */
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
      // It is not there; or a service has left what nobody may move.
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
    // Names come again after a while: what the last one of this name has left is not for this one.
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
      // Services may write here, too, and what has ended is removed by its name.
      return name === `${record.instance}.output.json` ? [record] : [];
    } catch {
      // Half written, when the disk was full: nobody knows whose it was.
      return [];
    }
  });
}
