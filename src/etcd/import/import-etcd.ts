import { createHash, type Hash } from 'node:crypto';
import pLimit from 'p-limit';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { splitIntoBatches } from '../../client/write/import-writes.ts';
import { type ByteString, decodeUtf8, endOfPrefix } from '../../common/codec/byte-string.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import {
  type ImportedKey,
  importedKeysMax,
  importedRevisionMax,
} from '../../machines/etcd/import.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { isReservedKey, type KeyBounds } from '../../machines/kv/reserved.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { toEtcdId } from '../core/ids.ts';
import { ImportedLeases } from './imported-leases.ts';
import type { EtcdSource, SourceKey } from './source.ts';
import { TargetRange } from './target-range.ts';

export type ImportOptions = {
  /** Only keys with this prefix, and their leases, are copied. Empty selects everything. */
  readonly prefix: ByteString;
  /** Deletes the cluster's keys under the prefix first. */
  readonly replaces: boolean;
  /** Gives the keys new revisions if they cannot keep theirs. Otherwise that stops the import. */
  readonly allowsRenumbering: boolean;
  /** Accepts that the keys change in etcd during the import. Otherwise that fails it. */
  readonly allowsWrites: boolean;
  readonly onProgress: (phase: 'check' | 'copy' | 'verify', done: number, total: number) => void;
};

export type ImportResult = {
  /** The etcd revision that was copied. */
  readonly revision: string;
  readonly keys: number;
  readonly bytes: number;
  readonly leases: number;
  readonly deletedKeys: number;
  /** Whether each key has the revisions and the version that it has in etcd. */
  readonly keepsRevisions: boolean;
  /** A change of etcd that the copy lacks. Only `allowsWrites` lets an import end with one. */
  readonly missedChange: string | undefined;
};

const concurrentBatchesMax = 4;
const concurrentGrantsMax = 64;
const namedKeysMax = 3;

/** Copies an etcd's keys at one revision and its leases, then reads the copy back to verify it. */
export class EtcdImport {
  readonly #source: EtcdSource;
  readonly #options: ImportOptions;
  readonly #client: ClusterClient;
  readonly #bounds: KeyBounds;
  readonly #target: TargetRange;
  #snapshot = { revision: '0', count: 0 };
  /** The number of copied keys by the ID of their lease in etcd, which is `0` for none. */
  readonly #keyCounts = new Map<string, number>();
  #keepsRevisions = false;
  /** What may have been changed in the cluster so far. */
  changes: 'nothing' | 'leases' | 'keys' = 'nothing';

  constructor(source: EtcdSource, client: ClusterClient, options: ImportOptions) {
    this.#source = source;
    this.#client = client;
    this.#options = options;
    this.#bounds = { start: options.prefix, end: endOfPrefix(options.prefix) };
    this.#target = new TargetRange(client, this.#bounds);
  }

  async run(): Promise<ImportResult> {
    const { replaces, allowsRenumbering, allowsWrites } = this.#options;
    const { clusterId, ...snapshot } = await this.#source.open(this.#bounds);
    this.#snapshot = snapshot;
    if (clusterId === toEtcdId((await this.#client.fetchClusterId()) ?? '', ''))
      throw new StartupError("the endpoint is this cluster's own etcd port; pass that of etcd");
    const { count: existingCount } = await this.#target.describe();
    if (existingCount > 0 && !replaces) {
      throw new StartupError(
        `the cluster already has ${existingCount} keys in the imported range; choose other keys ` +
          'with --prefix, or pass --replace to delete them',
      );
    }
    const leaseIds = await this.#checkKeys();
    const obstacle = await this.#findObstacle();
    if (obstacle !== undefined && !allowsRenumbering) {
      throw new StartupError(
        `the keys cannot keep their revisions and versions: ${obstacle}. With new ones, queues may ` +
          'change their order, and a watch that resumes from a revision of etcd misses events. To ' +
          'accept that, pass --allow-renumbering',
      );
    }
    this.#keepsRevisions = obstacle === undefined;
    const leases = new ImportedLeases(this.#client);
    try {
      // The leases come first, so that a conflict among them deletes no key.
      if (leaseIds.size > 0) this.changes = 'leases';
      await pLimit(concurrentGrantsMax).map(leaseIds, async id =>
        leases.add(id, await this.#source.readTtlSeconds(id)),
      );
      this.changes = 'keys';
      if (replaces) await this.#target.clear();
      const { digest, bytes } = await this.#copyKeys(leases);
      if (this.#keepsRevisions) await this.#reachSourceRevision();
      await this.#verify(digest, leases);
      const missedChange = await this.#findMissedChange();
      if (missedChange !== undefined && !allowsWrites) {
        throw new StartupError(
          `etcd changed during the import: ${missedChange}. Stop the programs that write to it, ` +
            'or pass --allow-writes to accept a copy without their later changes',
        );
      }
      const { revision, count: keys } = this.#snapshot;
      const counts = { keys, bytes, leases: leases.size, deletedKeys: existingCount };
      return { revision, ...counts, keepsRevisions: this.#keepsRevisions, missedChange };
    } finally {
      leases.close();
    }
  }

  /** Returns why the keys cannot keep their revisions, if they cannot. */
  async #findObstacle(): Promise<string | undefined> {
    const { revision } = this.#snapshot;
    if (Number(revision) <= importedRevisionMax) return await this.#target.findImportObstacle();
    return `etcd's revision ${revision} exceeds the limit of ${importedRevisionMax}`;
  }

  /** Refuses keys that the cluster cannot store, and returns the IDs of the leases to copy. */
  async #checkKeys(): Promise<Set<string>> {
    const leaseIds = new Set(this.#options.prefix === '' ? await this.#source.listLeases() : []);
    const unsupportedKeys: ByteString[] = [];
    for await (const keys of this.#scanSource('check')) {
      for (const { key, lease } of keys) {
        if (lease !== '0') leaseIds.add(lease);
        this.#keyCounts.set(lease, (this.#keyCounts.get(lease) ?? 0) + 1);
        if (isReservedKey(key) || key.length > keyMaxBytes) unsupportedKeys.push(key);
      }
    }
    if (unsupportedKeys.length === 0) return leaseIds;
    const examples = unsupportedKeys.slice(0, namedKeysMax).map(quoteKey);
    throw new StartupError(
      `${unsupportedKeys.length} keys begin with byte 0 or exceed ${keyMaxBytes} bytes, such as ` +
        `${examples.join(', ')}; rename them in etcd, or exclude them with --prefix`,
    );
  }

  async #copyKeys(leases: ImportedLeases): Promise<{ digest: string; bytes: number }> {
    const hash = createHash('sha256');
    let bytes = 0;
    const lockKeys: ImportedKey[] = [];
    for await (const sourceKeys of this.#scanSource('copy')) {
      const keys: ImportedKey[] = [];
      for (const sourceKey of sourceKeys) {
        const key = { ...sourceKey, lease: leases.get(sourceKey.lease) ?? 0 };
        this.#hashKey(hash, key);
        bytes += key.key.length + key.value.length;
        (!this.#keepsRevisions && isLockKey(sourceKey) ? lockKeys : keys).push(key);
      }
      await pLimit(concurrentBatchesMax).map(toBatches(keys), batch => this.#write(batch));
    }
    // Keys of one batch share their new revision, so every waiter would hold its lock.
    lockKeys.sort((a, b) => a.createRevision - b.createRevision);
    for (const key of lockKeys) await this.#write([key]);
    return { digest: hash.digest('hex'), bytes };
  }

  #write(keys: readonly ImportedKey[]): Promise<void> {
    const revision = Number(this.#snapshot.revision);
    return this.#target.write(
      this.#keepsRevisions ? [{ op: 'etcd.import', revision, keys }] : keys.map(toPut),
    );
  }

  /** Covers a source without keys, and one that was written during the copy. */
  async #reachSourceRevision(): Promise<void> {
    const { revision: newest } = await this.#source.open(this.#bounds);
    // A client that saw writes that the copy lacks must get a compaction error when it resumes.
    const revision = Number(newest) + (newest === this.#snapshot.revision ? 0 : 1);
    if ((await this.#target.describe()).revision >= revision) return;
    await this.#target.write([{ op: 'etcd.import', revision, keys: [] }]);
  }

  /** Describes a change of the imported range since the copied revision, if there is one. */
  async #findMissedChange(): Promise<string | undefined> {
    const { revision } = await this.#source.open(this.#bounds);
    if (revision === this.#snapshot.revision) return undefined;
    const deletedCounts = new Map(this.#keyCounts);
    for await (const keys of this.#source.scan(this.#bounds, revision, false)) {
      for (const { key, lease, modRevision } of keys) {
        if (modRevision > Number(this.#snapshot.revision))
          return `the key ${quoteKey(key)} was written`;
        deletedCounts.set(lease, (deletedCounts.get(lease) ?? 0) - 1);
      }
    }
    for (const [lease, count] of deletedCounts) {
      // Leases expire once their programs are stopped, and their keys expire in the copy too.
      if (count > 0 && (lease === '0' || (await this.#source.readTtlSeconds(lease)) > 0))
        return 'a key was deleted';
    }
    return undefined;
  }

  async #verify(expectedDigest: string, leases: ImportedLeases): Promise<void> {
    const { count: expectedCount, revision: sourceRevision } = this.#snapshot;
    const hash = createHash('sha256');
    let count = 0;
    for await (const items of this.#target.scan(true)) {
      for (const { value = '' as ByteString, lease = 0, ...item } of items)
        this.#hashKey(hash, { ...item, value, lease });
      count += items.length;
      this.#options.onProgress('verify', count, expectedCount);
    }
    const { revision } = await this.#target.describe();
    if (this.#keepsRevisions && revision < Number(sourceRevision))
      throw new StartupError(`the cluster is at revision ${revision}, below ${sourceRevision}`);
    const endedCount = await leases.renewAll();
    if (count === expectedCount && hash.digest('hex') === expectedDigest && endedCount === 0)
      return;
    throw new StartupError(
      `the copy differs from etcd: it has ${count} of ${expectedCount} keys, and ${endedCount} of ` +
        `${leases.size} leases have ended; make sure that no other client writes to the cluster`,
    );
  }

  #hashKey(hash: Hash, imported: ImportedKey): void {
    const { key, value, lease, version, createRevision, modRevision } = imported;
    if (this.#keepsRevisions) hash.update(`${version} ${createRevision} ${modRevision} `);
    hash.update(`${key.length} ${value.length} ${lease} ${key}${value}`, 'latin1');
  }

  async *#scanSource(phase: 'check' | 'copy'): AsyncIterable<readonly SourceKey[]> {
    const { revision, count } = this.#snapshot;
    let doneCount = 0;
    for await (const keys of this.#source.scan(this.#bounds, revision, phase === 'copy')) {
      yield keys;
      doneCount += keys.length;
      this.#options.onProgress(phase, doneCount, count);
    }
  }
}

const quoteKey = (key: ByteString): string => JSON.stringify(decodeUtf8(key).slice(0, 60));

/** The key of a lock's holder or waiter, or of a candidate, ends with its lease ID. */
const isLockKey = ({ key, lease }: SourceKey): boolean =>
  lease !== '0' && (key.endsWith(BigInt(lease).toString(16)) || key.endsWith(lease));

const toPut = ({ key, value, lease }: ImportedKey): Operation => ({
  op: 'keys.put',
  key,
  value,
  type: 'application/octet-stream',
  ttlMs: undefined,
  lease: lease === 0 ? undefined : lease,
  wantsPrevious: false,
});

const toBatches = (keys: readonly ImportedKey[]): ImportedKey[][] =>
  splitIntoBatches(keys, importedKeysMax, ({ key, value }) => key.length + value.length);
