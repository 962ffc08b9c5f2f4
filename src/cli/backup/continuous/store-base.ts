import { randomInt } from 'node:crypto';
import { StartupError } from '../../../common/errors/startup-error.ts';
import type { Position } from '../../../common/types.ts';
import { encodeItem } from '../../../formats/backup-items.ts';
import { StateBuilder } from '../../../machines/runtime/encoding/snapshot-records.ts';
import type { DecodedBackup } from '../../../storage/snapshot/backup-file.ts';
import type { Catalog } from './catalog.ts';
import { type ObjectWriter, objectTargetBytes } from './objects.ts';
import type { Source } from './source.ts';

type BaseTask = {
  readonly source: Source;
  readonly writer: ObjectWriter;
  readonly catalog: Catalog;
  readonly signal: AbortSignal;
  /** Called once, before the upload. */
  readonly onStart: (position: Position) => void;
};

/** Uploads the cluster's state, and the journal entries that the target lacks. */
export async function storeBase(task: BaseTask): Promise<void> {
  const { source, writer, catalog } = task;
  let fromSeq: number | undefined = (catalog.journal.at(-1)?.last ?? 0) + 1;
  const save = async (backup: DecodedBackup): Promise<void> => {
    const { clusterId, position, firstSeq, firstRetainedSeq = firstSeq } = backup.header;
    if (clusterId !== writer.clusterId)
      throw new StartupError(`the cluster changed from ${writer.clusterId} to ${clusterId}`);
    // An object may be lost, or this leader may retain more of the journal than the last one.
    fromSeq = catalog.findMissingSeq(firstRetainedSeq);
    if (fromSeq < firstSeq) return;
    task.onStart(position);
    await upload(task, backup, fromSeq);
    fromSeq = undefined;
  };
  while (fromSeq !== undefined) await source.readBase(fromSeq, save);
}

async function upload(
  { writer, catalog, signal }: BaseTask,
  { header, items }: DecodedBackup,
  fromSeq: number,
): Promise<void> {
  const { clusterName, position, lastSeq, firstRetainedSeq: firstSeq = header.firstSeq } = header;
  const identity = { index: position.index, id: randomInt(2 ** 47) };
  const state = new ItemPacker((records, part) =>
    writer.write('state', { ...identity, part }, records),
  );
  const seqs = { first: 0, last: 0 };
  const journal = new ItemPacker(batches => writer.write('journal', seqs, batches));
  let missingSeq = fromSeq;
  let stateMs: number | undefined;
  for await (const item of items) {
    signal.throwIfAborted();
    if (item.type === 'record') {
      stateMs ??= readTimestamp(item.bytes);
      await state.add(item.bytes);
      continue;
    }
    const { firstSeq: first, count } = item.batch;
    if (journal.isEmpty && first > missingSeq) missingSeq = catalog.findMissingSeq(first);
    if (first + count <= missingSeq) continue;
    if (journal.isEmpty) seqs.first = first;
    seqs.last = first + count - 1;
    await journal.add(encodeItem(item));
  }
  await state.flush();
  await journal.flush();
  const toMs = Math.max(stateMs ?? 0, Date.parse(header.madeAt));
  const numbers = { ...identity, ...position, parts: state.objectCount, firstSeq, lastSeq };
  const cluster = { clusterName, clusterId: writer.clusterId };
  await writer.write('base', { ...numbers, fromMs: stateMs || toMs, toMs }, cluster);
}

function readTimestamp(firstRecord: Uint8Array): number {
  const builder = new StateBuilder();
  builder.add(firstRecord);
  return builder.wallMs;
}

type WriteItems = (items: readonly Uint8Array[], objectNumber: number) => Promise<void>;

/** Collects items until they fill an object. */
class ItemPacker {
  objectCount = 0;
  readonly #write: WriteItems;
  readonly #items: Uint8Array[] = [];
  #sizeBytes = 0;

  constructor(write: WriteItems) {
    this.#write = write;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  async add(item: Uint8Array): Promise<void> {
    this.#items.push(item);
    this.#sizeBytes += item.length;
    if (this.#sizeBytes >= objectTargetBytes) await this.flush();
  }

  async flush(): Promise<void> {
    if (this.isEmpty) return;
    await this.#write(this.#items.splice(0), this.objectCount);
    this.objectCount += 1;
    this.#sizeBytes = 0;
  }
}
