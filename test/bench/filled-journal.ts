import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeBatchHeader } from '../../src/formats/journal-batch.ts';
import { connect, createClient } from '../../src/sdk/client.ts';
import { archiveMagic } from '../../src/storage/archive/archive-file.ts';
import { JournalArchive } from '../../src/storage/archive/journal-archive.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { FrameWriter } from '../../src/storage/fs/frames.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

export const entriesPerStream = 100;
const appendsPerTransaction = 100;
const timeoutMs = 60_000;

/** One stream in a hundred is a refund. */
export const toStreamName = (index: number): string =>
  `${index % 100 === 0 ? 'refunds' : 'orders'}/${index}`;

/** One server whose streams were appended one entry at a time, each spread over the whole archive. */
export class FilledJournal {
  readonly entryCount: number;
  readonly client: ReturnType<typeof createClient>;
  readonly startMs = Date.now();
  endMs = 0;
  readonly #cluster: TestCluster;
  readonly #folder: string;

  private constructor(cluster: TestCluster, port: number, entryCount: number) {
    this.#cluster = cluster;
    this.#folder = join(cluster.folder, 'data', 'n0');
    this.entryCount = entryCount;
    this.client = createClient({ endpoints: [`http://127.0.0.1:${port}`], timeoutMs });
  }

  /** With `isSplit`, the server restarts with one archive file per entry, and without an index. */
  static async create(
    scope: TeardownScope,
    entryCount: number,
    entryBytes: number,
    isSplit: boolean,
  ): Promise<FilledJournal> {
    const cluster = await TestCluster.create(scope, { count: 1, timing: 'default' });
    const [port = 0] = await freePorts(1);
    cluster.extraFlags.set('n0', ['--http', String(port)]);
    cluster.startServer('n0');
    const journal = new FilledJournal(cluster, port, entryCount);
    scope.teardown(() => journal.client.close());
    await journal.#fill(entryBytes);
    // Otherwise a larger share of the small journal would be read from the Raft log.
    const request = { method: 'POST', body: '{}', headers: { 'x-deadline-ms': `${timeoutMs}` } };
    await (await fetch(`http://127.0.0.1:${port}/v1/snapshots`, request)).text();
    if (isSplit) await journal.#split();
    await journal.#waitUntilIndexed();
    return journal;
  }

  describe(): string {
    const sumMegabytes = (extension: string): string =>
      (this.#list(extension).reduce((sum, path) => sum + statSync(path).size, 0) / 1e6).toFixed(0);
    const fileCount = this.#list('.jrn').length;
    return `${sumMegabytes('.jrn')} MB in ${fileCount} files, index of ${sumMegabytes('.idx')} MB`;
  }

  /** Unlike the process's ticks, the scheduler's figures have no steps of 10 ms. */
  readCpuUs(): number {
    const tasks = readdirSync(this.#toProcPath('task'));
    const readUs = (task: string): number =>
      Number.parseInt(readFileSync(this.#toProcPath(`task/${task}/schedstat`), 'utf8'), 10) / 1000;
    return tasks.reduce((sum, task) => sum + readUs(task), 0);
  }

  readBytes(): number {
    return this.#readFigure('io', 'rchar');
  }

  readPeakMebibytes(): number {
    return this.#readFigure('status', 'VmHWM') / 1024;
  }

  /** Removes the archive and its index from the page cache. */
  evictFiles(): void {
    const script = 'sync "$@"; for file; do dd if="$file" iflag=nocache count=0 status=none; done';
    execFileSync('sh', ['-c', script, 'sh', ...this.#list('.jrn'), ...this.#list('.idx')]);
  }

  #list(extension: string): string[] {
    const names = readdirSync(this.#folder).filter(name => name.endsWith(extension));
    return names.map(name => join(this.#folder, name));
  }

  #toProcPath(name: string): string {
    return `/proc/${this.#cluster.process('n0').pid}/${name}`;
  }

  #readFigure(file: string, name: string): number {
    const text = readFileSync(this.#toProcPath(file), 'utf8');
    return Number(new RegExp(`${name}:\\s+(\\d+)`).exec(text)?.[1]);
  }

  async #fill(entryBytes: number): Promise<void> {
    await this.client.log.read();
    const writer = connect({ config: join(this.#cluster.folder, 'client.json') });
    const data = Buffer.from(JSON.stringify([{ type: 'paid', note: 'x'.repeat(entryBytes - 25) }]));
    const streamCount = this.entryCount / entriesPerStream;
    let written = 0;
    const createAppend = () => {
      written += 1;
      const stream = toStreamName(written % streamCount);
      return {
        op: 'journal.appendToStream',
        batchId: `${written}`,
        count: 1,
        data,
        stream,
      } as const;
    };
    const write = async (): Promise<void> => {
      while (written < this.entryCount) {
        const success = Array.from({ length: appendsPerTransaction }, createAppend);
        await writer.transact({ compare: [], success, failure: [] }, { timeoutMs });
      }
    };
    await Promise.all([write(), write(), write()]);
    writer.close();
    this.endMs = Date.now();
    await this.client.log.append([{}], { stream: 'customers/9/profile' });
  }

  async #split(): Promise<void> {
    await this.#cluster.kill('n0');
    for (const path of this.#list('.idx')) rmSync(path);
    const archive = new JournalArchive(nodeFileSystem, this.#folder);
    for (const file of archive.files) {
      for await (const batch of archive.readFile(file)) {
        const { index, firstSeq, wallMs } = batch;
        const path = join(this.#folder, `entries-${index}-${firstSeq}-${firstSeq}-${wallMs}.jrn`);
        const frames = new FrameWriter(
          { write: async bytes => writeFileSync(path, bytes) },
          archiveMagic,
        );
        frames.add(encodeBatchHeader(batch), batch.data);
        await frames.flush();
      }
      rmSync(file.path);
    }
    this.#cluster.startServer('n0');
    await this.client.log.read({ limit: 1 });
  }

  /** Waits until the server has stopped reading its files. */
  async #waitUntilIndexed(): Promise<void> {
    for (let bytes = 0; this.readBytes() - bytes > 20_000; await sleep(3000))
      bytes = this.readBytes();
  }
}
