import type { BullOperation, BullQueryName } from '../../../api/bullmq/requests.ts';
import { requireAnswer } from '../../../api/transaction-result.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { splitIntoBatches } from '../../../client/write/import-writes.ts';
import { encode } from '../../../common/codec/codec.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { system } from '../../../common/platform/system.ts';
import { importedRecordsMax } from '../../../machines/bullmq/import.ts';
import { type ImportRecord, importRecordCodec } from '../../../machines/bullmq/import-records.ts';
import type { QueueChange } from '../../../machines/bullmq/queue-operation.ts';
import { jobsPerActionMax } from '../../../machines/jobs/operations/admin-operations.ts';
import type { QueryFields, QueryResult } from '../../../machines/runtime/registry.ts';
import { describeQueue } from './findings.ts';

const timeoutMs = 30_000;
/** The end of the name under which a `QueueEvents` is listed. */
const listenerSuffix = ':qe';

/** The queue of the cluster that an import fills. */
export class TargetQueue {
  readonly name: string;
  readonly #client: ClusterClient;

  constructor(client: ClusterClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  async read<Name extends BullQueryName>(
    name: Name,
    input: Omit<QueryFields<Name>, 'queue'>,
  ): Promise<QueryResult<Name>> {
    const query = { ...input, queue: this.name } as unknown as QueryFields<Name>;
    return (await this.#client.query(name, query, { consistency: 'lease' }, timeoutMs)).answer;
  }

  async countJobs(): Promise<number> {
    return (await this.read('bullmq.queue', {})).counts.reduce((sum, count) => sum + count, 0);
  }

  async countSchedulers(): Promise<number> {
    return (await this.read('bullmq.schedulers', { isAscending: true, skip: 0, limit: 0 })).total;
  }

  async hasWorkers(): Promise<boolean> {
    const { clients } = await this.read('bullmq.clients', {});
    return clients.some(({ name }) => !name.endsWith(listenerSuffix));
  }

  async configure(change: QueueChange): Promise<void> {
    await this.#write({ op: 'bullmq.configure', queue: this.name, change });
  }

  setPaused(isPaused: boolean): Promise<void> {
    return this.configure({ type: 'pause', isPaused });
  }

  /** Removes all jobs, schedulers and limits. The queue must be paused, and is so afterwards. */
  async clear(): Promise<void> {
    const action = { type: 'obliterate', isForced: true } as const;
    const request = { queue: this.name, action, limit: jobsPerActionMax };
    for (let hasMore = true; hasMore;) {
      const result = await this.#write({
        op: 'bullmq.steerMany',
        ...request,
        atMs: system.wallNow(),
      });
      if (result.code !== 0) {
        throw new StartupError(
          `cannot empty ${describeQueue(this.name)}: it was resumed, or other jobs depend on its jobs`,
        );
      }
      hasMore = result.hasMore;
    }
    await this.setPaused(true);
  }

  /** Stores the records in their order. */
  async store(all: readonly ImportRecord[]): Promise<void> {
    const sizeOf = (record: ImportRecord): number => encode(importRecordCodec, record).length;
    for (const records of splitIntoBatches(all, importedRecordsMax, sizeOf))
      await this.#write({ op: 'bullmq.import', queue: this.name, records });
  }

  async #write<Op extends BullOperation['op']>(operation: BullOperation & { readonly op: Op }) {
    const transaction = { compare: [], success: [operation], failure: [] };
    const { result } = await this.#client.transact(transaction, { timeoutMs });
    return requireAnswer<Op>(operation.op, result);
  }
}
