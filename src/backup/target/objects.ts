import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { type Codec, decode, encode, type ValueOf } from '../../common/codec/codec.ts';
import { bytes, count, fields, list, text } from '../../common/codec/codecs.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { mebibyte } from '../../common/types.ts';
import { logSegmentCodec } from '../../formats/log-page.ts';
import { type ListedObject, NotRetrievedError, type ObjectStore } from '../stores/store.ts';

/*
 * The stored format of a continuous backup; docs/internals/storage.md describes it. A key is
 * `CLUSTER_ID/KIND-NUMBER-...-NUMBER.v1.gz`, so one listing shows what can be restored. Two objects
 * with the same key are interchangeable for every stored point, which is why writers need no lock.
 * Below feature level 18, that does not hold for journal objects with holes: see `unnamed-holes.ts`.
 */

const formatVersion = 1;
/** An object is closed once it holds this much, before compression. */
export const objectTargetBytes = 4 * mebibyte;
const zlibOptions = { level: 1, chunkSize: 256 * 1024, maxOutputLength: 1024 * mebibyte };

const itemsCodec = list(bytes(), { max: Number.MAX_SAFE_INTEGER });
/** The numbers in the key of each kind of object, and its content. */
const kinds = {
  /** Completes a base, which is the state at `index`. That was current from `fromMs` to `toMs`. */
  base: {
    numbers: ['index', 'id', 'parts', 'term', 'fromMs', 'toMs', 'firstSeq', 'lastSeq'],
    codec: fields({ clusterName: text({ max: mebibyte }), clusterId: text({ max: 256 }) }),
  },
  /** Snapshot records. Servers encode one state differently, so each base has a random `id`. */
  state: { numbers: ['index', 'id', 'part'], codec: itemsCodec },
  /**
   * Journal batches by sequence number, shared by all bases. The state at log index `stateIndex`
   * hides the entries in its holes, so no earlier point can use it. A key omits the value 0, which
   * names no state. Releases up to 0.9.0 ignore the keys with three numbers.
   */
  journal: { numbers: ['first', 'last', 'stateIndex'], codec: itemsCodec },
  /** Log entries by index, with the last term and the latest timestamp. */
  log: { numbers: ['first', 'last', 'term', 'toMs'], codec: logSegmentCodec },
  /**
   * Facts about a base, in a key so that writers need not read them: its log time, the digest
   * of journal entry `seq` (0 for none), and where its check ended.
   */
  summary: {
    numbers: ['index', 'id', 'logMs', 'seq', 'digest', 'checkedSeq'],
    codec: fields({}),
  },
  /**
   * Records that journal objects may lack the entries that a base hides, so no earlier base can be
   * restored. It lists the objects that are known to have none of those entries.
   */
  purge: {
    numbers: ['index', 'id', 'parts'],
    codec: list(fields({ first: count(), last: count(), sizeBytes: count() }), {
      max: Number.MAX_SAFE_INTEGER,
    }),
  },
  /**
   * Records that the cluster at log index `index` could not be shown to have the stored journal
   * entries from `first` to `last`. The bases from that index on use only those of these entries'
   * objects whose `stateIndex` is at least that, and the earlier bases only the others.
   */
  break: { numbers: ['index', 'first', 'last'], codec: fields({}) },
  /**
   * Records that neither the cluster nor a journal object had these entries for the base at `index`.
   * Releases up to 0.10.0 ignore it, and report them as lost.
   */
  missing: { numbers: ['index', 'first', 'last'], codec: fields({}) },
  /** Records that a cluster with this ID contradicted the target, which ended at `index`. */
  fork: { numbers: ['index'], codec: fields({}) },
} as const;

export type ObjectKind = keyof typeof kinds;
type Numbers<Kind extends ObjectKind> = Readonly<
  Record<(typeof kinds)[Kind]['numbers'][number], number>
>;
export type Content<Kind extends ObjectKind> = ValueOf<(typeof kinds)[Kind]['codec']>;

export type BackupObject<Kind extends ObjectKind = ObjectKind> = Kind extends unknown
  ? ListedObject &
      Numbers<Kind> & {
        readonly kind: Kind;
        /** A temporary file of a folder. */
        readonly isPartial: boolean;
      }
  : never;

/** Thrown for a listed object that cannot be used. */
export class DamagedObjectError extends StartupError {
  readonly key: string;

  constructor(store: ObjectStore, key: string, problem: string) {
    super(`${store.name}${key} ${problem}`);
    this.key = key;
  }
}

/** Thrown for an object that may be intact, but must first be retrieved from an archive. */
export class ArchivedObjectError extends DamagedObjectError {}

/** Returns undefined for an object of another program or of a nested target. */
export function parseObject(listed: ListedObject): BackupObject | undefined {
  const { key } = listed;
  const [, kind = '', numberText = '', version, partialSuffix] =
    /^(?:[^/]+\/)?([a-z]+)-(\d+(?:-\d+)*)\.v(\d+)\.gz(\.\d+\.part)?$/.exec(key) ?? [];
  if (!Object.hasOwn(kinds, kind)) return undefined;
  if (Number(version) !== formatVersion) {
    throw new StartupError(
      `${key} has format version ${version}, but this release reads ${formatVersion}; use the release that wrote it`,
    );
  }
  const values = numberText.split('-').map(Number);
  const names = kinds[kind as ObjectKind].numbers;
  if (kind === 'journal' && values.length === 2) values.push(0);
  if (values.length !== names.length) return undefined;
  const numbers = Object.fromEntries(names.map((name, index) => [name, values[index]]));
  return {
    ...listed,
    kind,
    isPartial: partialSuffix !== undefined,
    ...numbers,
  } as BackupObject;
}

/** Uploads the objects of one cluster. */
export class ObjectWriter {
  uploadedBytes = 0;
  readonly store: ObjectStore;
  readonly clusterId: string;
  /** A journal object is closed once it holds this much, before compression. */
  readonly journalObjectBytes: number;

  constructor(store: ObjectStore, clusterId: string, journalObjectBytes = objectTargetBytes) {
    this.store = store;
    this.clusterId = clusterId;
    this.journalObjectBytes = journalObjectBytes;
  }

  async write<Kind extends ObjectKind>(
    kind: Kind,
    numbers: Numbers<Kind>,
    content: Content<Kind>,
  ): Promise<ListedObject> {
    const values = kinds[kind].numbers.map(name => Math.ceil(numbers[name as keyof Numbers<Kind>]));
    if (kind === 'journal' && values.at(-1) === 0) values.pop();
    const [first, ...others] = values;
    const name = [kind, String(first).padStart(16, '0'), ...others].join('-');
    const key = `${this.clusterId}/${name}.v${formatVersion}.gz`;
    const compressed = await promisify(gzip)(encode(withKey(kind), { key, content }), zlibOptions);
    await this.store.put(key, compressed);
    this.uploadedBytes += compressed.length;
    return { key, sizeBytes: compressed.length };
  }
}

/** Throws a DamagedObjectError unless the object has a correct checksum and its original key. */
export async function readObject<Kind extends ObjectKind>(
  store: ObjectStore,
  { kind, key }: { readonly kind: Kind; readonly key: string },
): Promise<Content<Kind>> {
  const compressed = await store.get(key).catch(error => {
    if (error instanceof NotRetrievedError)
      throw new ArchivedObjectError(store, key, `is archived: ${error.message}`);
    if (error.cause?.code !== 'EIO') throw error;
    throw new DamagedObjectError(store, key, 'is damaged: the disk cannot read it (EIO)');
  });
  if (compressed === undefined) throw new DamagedObjectError(store, key, 'is missing');
  let stored: { key: string; content: Content<Kind> };
  try {
    stored = decode(withKey(kind), await promisify(gunzip)(compressed, zlibOptions));
  } catch (error) {
    throw new DamagedObjectError(store, key, `is damaged: ${(error as Error).message}`);
  }
  // The key has no folder if the target is that of one cluster.
  if (!`/${stored.key}`.endsWith(`/${key}`))
    throw new DamagedObjectError(
      store,
      key,
      `is intact but misplaced: move it back to ${stored.key}`,
    );
  return stored.content;
}

/** The number of requests that a restore or a pruning has in flight. */
export const concurrentRequestsMax = 8;

/** Yields the contents in order, and downloads ahead. */
export async function* readObjects<Kind extends ObjectKind>(
  store: ObjectStore,
  objects: readonly { readonly kind: Kind; readonly key: string }[],
): AsyncGenerator<Content<Kind>> {
  const downloads: Promise<Content<Kind>>[] = [];
  for (const object of objects) {
    const download = readObject(store, object);
    // The failure is thrown when the object's turn comes.
    download.catch(() => undefined);
    if (downloads.push(download) === concurrentRequestsMax) yield* downloads.splice(0, 1);
  }
  yield* downloads;
}

const withKey = <Kind extends ObjectKind>(kind: Kind) =>
  fields({ key: text({ max: 1024 }), content: kinds[kind].codec as Codec<Content<Kind>> });
