import type { ClusterClient } from '../../client/cluster-client.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { toEtcdLeaseId } from '../../machines/leases/aliases.ts';
import { ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { leasesPerOperationMax } from '../../machines/leases/machine.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';

/** etcd's shortest TTL. It also stands in for a lease that ended after the imported revision. */
const ttlMinMs = 2000;
const renewalIntervalMs = 250;
const timeoutMs = 30_000;

type ImportedLease = { readonly lease: number; readonly ttlMs: number; renewAtMs: number };

/** Grants leases under their etcd IDs, and keeps them alive until the import has been verified. */
export class ImportedLeases {
  readonly #client: ClusterClient;
  readonly #byEtcdId = new Map<string, ImportedLease>();
  // A failed renewal matters only if a lease then expires, which the verification reports.
  readonly #timer = setInterval(() => this.#renewDue().catch(() => undefined), renewalIntervalMs);

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  get size(): number {
    return this.#byEtcdId.size;
  }

  /** Returns the cluster's number for an imported lease. */
  get(etcdId: string): number | undefined {
    return this.#byEtcdId.get(etcdId)?.lease;
  }

  /** With `replaces`, a lease that already has this ID is revoked first. */
  async grant(etcdId: string, ttlSeconds: number, replaces: boolean): Promise<void> {
    const id = toEtcdLeaseId(BigInt(etcdId));
    const ttlMs = Math.min(Math.max(1000 * ttlSeconds, ttlMinMs), ttlMaxMs);
    if (replaces)
      await this.#client.transact(singleOperation({ op: 'etcd.revoke', id }), { timeoutMs });
    const grant = singleOperation({ op: 'etcd.grant', id, ttlMs });
    const { result } = await this.#client.transact(grant, { timeoutMs });
    if (result.type === 'aborted') {
      const cause =
        result.reason === 'leaseExists' ? 'it exists; pass --replace to revoke it' : result.reason;
      throw new StartupError(`cannot grant lease ${BigInt(etcdId).toString(16)}: ${cause}`);
    }
    const [answer] = result.answers;
    if (answer?.op === 'etcd.grant')
      this.#byEtcdId.set(etcdId, { lease: answer.lease, ttlMs, renewAtMs: Date.now() + ttlMs / 4 });
  }

  /** Restarts every TTL, and returns the number of leases that have ended. */
  renewAll(): Promise<number> {
    return this.#renew([...this.#byEtcdId.values()]);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #renewDue(): Promise<number> {
    const nowMs = Date.now();
    return this.#renew([...this.#byEtcdId.values()].filter(({ renewAtMs }) => renewAtMs <= nowMs));
  }

  async #renew(imported: readonly ImportedLease[]): Promise<number> {
    for (const lease of imported) lease.renewAtMs = Date.now() + lease.ttlMs / 4;
    let endedCount = 0;
    for (let start = 0; start < imported.length; start += leasesPerOperationMax) {
      const leases = imported.slice(start, start + leasesPerOperationMax).map(({ lease }) => lease);
      const options = { consistency: 'lease' } as const;
      const { answer } = await this.#client.query(
        'leases.keepAlive',
        { leases },
        options,
        timeoutMs,
      );
      endedCount += answer.leases.filter(({ ttlMs }) => ttlMs === 0).length;
    }
    return endedCount;
  }
}
