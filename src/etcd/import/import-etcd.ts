import { createHash, type Hash } from 'node:crypto';
import pLimit from 'p-limit';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { type ByteString, decodeUtf8, endOfPrefix } from '../../common/codec/byte-string.ts';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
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
  readonly onProgress: (phase: 'check' | 'copy' | 'verify', done: number, total: number) => void;
};

export type ImportResult = {
  /** The etcd revision that was copied. */
  readonly revision: string;
  readonly keys: number;
  readonly bytes: number;
  readonly leases: number;
};

const batchKeysMax = 500;
const batchMaxBytes = 512 * 1024;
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
  /** Whether the cluster may have been changed. */
  hasWritten = false;

  constructor(source: EtcdSource, client: ClusterClient, options: ImportOptions) {
    this.#source = source;
    this.#client = client;
    this.#options = options;
    this.#bounds = { start: options.prefix, end: endOfPrefix(options.prefix) };
    this.#target = new TargetRange(client, this.#bounds);
  }

  async run(): Promise<ImportResult> {
    const { replaces } = this.#options;
    const { clusterId, ...snapshot } = await this.#source.open(this.#bounds);
    this.#snapshot = snapshot;
    if (clusterId === toEtcdId((await this.#client.fetchClusterId()) ?? '', ''))
      throw new StartupError("the endpoint is this cluster's own etcd port; pass that of etcd");
    const existingCount = await this.#target.count();
    if (existingCount > 0 && !replaces) {
      throw new StartupError(
        `the cluster already has ${existingCount} keys in the imported range; choose other keys ` +
          'with --prefix, or pass --replace to delete them',
      );
    }
    const leaseIds = await this.#checkKeys();
    const leases = new ImportedLeases(this.#client);
    try {
      this.hasWritten = true;
      if (replaces) await this.#target.clear();
      await pLimit(concurrentGrantsMax).map(leaseIds, async id =>
        leases.add(id, await this.#source.readTtlSeconds(id)),
      );
      const { digest, bytes } = await this.#copyKeys(leases);
      await this.#verify(digest, leases);
      const { revision, count: keys } = this.#snapshot;
      return { revision, keys, bytes, leases: leases.size };
    } finally {
      leases.close();
    }
  }

  /** Refuses keys that the cluster cannot store, and returns the IDs of the leases to copy. */
  async #checkKeys(): Promise<Set<string>> {
    const leaseIds = new Set(this.#options.prefix === '' ? await this.#source.listLeases() : []);
    const unsupportedKeys: ByteString[] = [];
    for await (const keys of this.#scanSource('check')) {
      for (const { key, lease } of keys) {
        if (lease !== '0') leaseIds.add(lease);
        if (isReservedKey(key) || key.length > keyMaxBytes) unsupportedKeys.push(key);
      }
    }
    if (unsupportedKeys.length === 0) return leaseIds;
    const examples = unsupportedKeys
      .slice(0, namedKeysMax)
      .map(key => JSON.stringify(decodeUtf8(key).slice(0, 60)));
    throw new StartupError(
      `${unsupportedKeys.length} keys begin with byte 0 or exceed ${keyMaxBytes} bytes, such as ` +
        `${examples.join(', ')}; rename them in etcd, or exclude them with --prefix`,
    );
  }

  async #copyKeys(leases: ImportedLeases): Promise<{ digest: string; bytes: number }> {
    const hash = createHash('sha256');
    const toPut = ({ key, value, lease }: SourceKey): Operation => ({
      op: 'keys.put',
      key,
      value,
      type: 'application/octet-stream',
      ttlMs: undefined,
      lease: leases.get(lease),
      wantsPrevious: false,
    });
    let bytes = 0;
    for await (const keys of this.#scanSource('copy')) {
      for (const { key, value, lease } of keys) {
        hashKey(hash, key, value, leases.get(lease));
        bytes += key.length + value.length;
      }
      await pLimit(concurrentBatchesMax).map(toBatches(keys), batch =>
        this.#target.write(batch.map(toPut)),
      );
    }
    return { digest: hash.digest('hex'), bytes };
  }

  async #verify(expectedDigest: string, leases: ImportedLeases): Promise<void> {
    const { count: expectedCount } = this.#snapshot;
    const hash = createHash('sha256');
    let count = 0;
    for await (const items of this.#target.scan(true)) {
      for (const { key, value = '', lease } of items) hashKey(hash, key, value, lease);
      count += items.length;
      this.#options.onProgress('verify', count, expectedCount);
    }
    const endedCount = await leases.renewAll();
    if (count === expectedCount && hash.digest('hex') === expectedDigest && endedCount === 0)
      return;
    throw new StartupError(
      `the copy differs from etcd: it has ${count} of ${expectedCount} keys, and ${endedCount} of ` +
        `${leases.size} leases have ended; make sure that no other client writes to the cluster`,
    );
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

function hashKey(hash: Hash, key: string, value: string, lease: number | undefined): void {
  hash.update(`${key.length} ${value.length} ${lease} ${key}${value}`, 'latin1');
}

function toBatches(keys: readonly SourceKey[]): SourceKey[][] {
  const batches: SourceKey[][] = [];
  const sizeOf = ({ key, value }: SourceKey): number => key.length + value.length;
  for (let start = 0; start < keys.length; ) {
    const candidates = keys.slice(start, start + batchKeysMax);
    const count = findBatchEnd(candidates, 0, batchMaxBytes, sizeOf);
    batches.push(candidates.slice(0, count));
    start += count;
  }
  return batches;
}
