import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { Catalog } from '../../../../src/cli/backup/continuous/catalog.ts';
import { type ReaderOptions, readPoint } from '../../../../src/cli/backup/continuous/read-point.ts';
import type { Point } from '../../../../src/cli/backup/continuous/replay.ts';
import type { Source } from '../../../../src/cli/backup/continuous/source.ts';
import { type ObjectStore, StoreError } from '../../../../src/cli/backup/continuous/store.ts';
import {
  updateTarget,
  type WriterOptions,
} from '../../../../src/cli/backup/continuous/target-writer.ts';
import { verifyCatalog } from '../../../../src/cli/backup/continuous/verify.ts';
import { supportedFeatureLevel } from '../../../../src/common/feature-levels.ts';
import { runToEnd } from '../../../../src/common/steps.ts';
import type { Position } from '../../../../src/common/types.ts';
import type { BackupItem } from '../../../../src/formats/backup-items.ts';
import type { LogPage } from '../../../../src/formats/log-page.ts';
import { hashScheme, hashState } from '../../../../src/host/integrity/hash-state.ts';
import {
  captureState,
  StateBuilder,
} from '../../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { ReplicatedState } from '../../../../src/machines/runtime/replicated-state.ts';
import type { DecodedBackup } from '../../../../src/storage/snapshot/backup-file.ts';
import { append, putKey } from '../../../fixtures/commands.ts';
import { LogHarness } from '../../../machines/runtime/log-harness.ts';

export const computeHash = (state: ReplicatedState): string =>
  runToEnd(hashState(state, () => createHash('sha256'))).hash;

/** Returns a backup's state and the objects in its journal. */
export async function loadItems({ items }: Pick<DecodedBackup, 'items'>) {
  const builder = new StateBuilder();
  const journal: unknown[] = [];
  for await (const item of items) {
    if (item.type === 'record') builder.add(item.bytes);
    else journal.push(...JSON.parse(Buffer.from(item.batch.data).toString()));
  }
  return { state: builder.finish(), journal };
}

export class MemoryStore implements ObjectStore {
  readonly name = 'memory/';
  readonly objects = new Map<string, Buffer>();
  requestCount = 0;
  /** Every request from this number on fails. */
  failsFrom = Number.POSITIVE_INFINITY;

  async list(prefix: string) {
    this.#count();
    return [...this.objects]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, { length }]) => ({ key, sizeBytes: length }));
  }

  async get(key: string) {
    this.#count();
    return this.objects.get(key);
  }

  async put(key: string, bytes: Buffer) {
    this.#count();
    this.objects.set(key, bytes);
  }

  async remove(key: string) {
    this.#count();
    this.objects.delete(key);
  }

  #count(): void {
    this.requestCount += 1;
    if (this.requestCount >= this.failsFrom) throw new StoreError('the store is down', true);
  }
}

const listSeqs = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, offset) => ({ seq: first + offset }));

/** The state machines as the source of a backup. It remembers the data at every log index. */
export class BackedUpLog extends LogHarness implements Source {
  readonly store: MemoryStore;
  readonly clusterId: string;
  readonly entries: LogPage['entries'][number][] = [];
  readonly points = new Map<number, { hash: string; journal: unknown[] }>();
  readonly reports: string[] = [];
  compactedIndex = 0;
  recordCount = 0;
  pullCount = 0;
  /** Whether a base has the whole journal, as from a server of 0.6.0. */
  isOld = false;

  constructor(store = new MemoryStore(), clusterId = 'a') {
    super();
    this.store = store;
    this.clusterId = clusterId;
    this.run({ type: 'raiseLevel', level: supportedFeatureLevel });
    this.open();
  }

  get index(): number {
    return this.state.appliedIndex;
  }

  get options(): WriterOptions & ReaderOptions {
    const report = (message: string): void => void this.reports.push(message);
    const { signal } = new AbortController();
    return { source: this, store: this.store, keepMs: undefined, machines: [], signal, report };
  }

  override apply(payload: Uint8Array) {
    this.wallMs += 1000;
    const items = super.apply(payload);
    const { index, term, wallMs, journal } = this;
    this.entries.push({ index, term, wallMs, kind: 'command', payload });
    this.points.set(index, {
      hash: computeHash(this.state),
      journal: listSeqs(journal.firstSeq, journal.lastSeq),
    });
    return items;
  }

  /** Each write sets a key and appends two journal entries that hold their own numbers. */
  write(count = 1): this {
    for (let done = 0; done < count; done += 1) {
      const seq = this.journal.lastSeq + 1;
      this.do(
        putKey(`k${seq % 5}`, `${seq}`),
        append(`${seq}`, 2, JSON.stringify(listSeqs(seq, seq + 1))),
      );
    }
    return this;
  }

  async readLog(after = -1): Promise<LogPage> {
    this.pullCount += 1;
    const { clusterId, index } = this;
    const previousTerm = after < this.compactedIndex ? undefined : this.entries[after - 1]?.term;
    const entries = previousTerm === undefined ? [] : this.entries.slice(after, after + 3);
    const checkpoint = { scheme: hashScheme, index, hash: this.points.get(index)?.hash as never };
    return { clusterId, appliedIndex: index, previousTerm, entries, checkpoint };
  }

  readBase: Source['readBase'] = (fromSeq, save) => {
    const { clusterId, index, term, wallMs, isOld, journal } = this;
    const { firstSeq: retainedSeq, lastSeq } = journal;
    const firstSeq = Math.max(retainedSeq, isOld ? 1 : fromSeq);
    const records = captureState(this.state);
    async function* listItems(): AsyncGenerator<BackupItem> {
      for (const bytes of records) yield { type: 'record', bytes, keys: 0 };
      for (let seq = firstSeq; seq <= lastSeq; seq += 1 + (seq % 2)) {
        const objects = listSeqs(seq, seq + (seq % 2));
        const data = Buffer.from(JSON.stringify(objects));
        yield {
          type: 'batch',
          batch: { index, term, wallMs, firstSeq: seq, count: objects.length, data },
        };
      }
    }
    const header = {
      clusterName: 'test',
      clusterId,
      position: { index, term } as Position,
      keys: 0,
      firstSeq,
      lastSeq,
      firstRetainedSeq: isOld ? undefined : retainedSeq,
      madeAt: new Date(wallMs).toISOString(),
    };
    return save({ header, items: listItems() });
  };

  async record(maxAgeMs: number | undefined): Promise<void> {
    this.recordCount += 1;
    this.tick([{ op: 'auth.recordBackup', maxAgeMs }]);
  }

  close = (): void => undefined;

  backUp(keepMs?: number) {
    return updateTarget({ ...this.options, keepMs });
  }

  readCatalog(): Promise<Catalog> {
    return Catalog.read(this.store, `${this.clusterId}/`);
  }

  async verify(): Promise<string[]> {
    return (await verifyCatalog(this.options, await this.readCatalog())).problems;
  }

  /** Asserts that a point restores the data that the log had at `index`. */
  async expectRestore(point: Point, index = point.index ?? this.index): Promise<void> {
    const { state, journal } = await readPoint(this.options, point, loadItems).catch(error =>
      assert.fail(error.message),
    );
    assert.deepEqual({ hash: computeHash(state), journal }, this.points.get(index));
  }

  expectRefusal(point: Point, message: RegExp): Promise<void> {
    return assert.rejects(readPoint(this.options, point, loadItems), {
      name: 'StartupError',
      message,
    });
  }
}
