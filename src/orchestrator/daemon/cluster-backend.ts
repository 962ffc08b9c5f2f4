import type { ClusterClient } from '../../client/cluster-client.ts';
import { encodeUtf8, tailUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
  QueryResult,
} from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import { messageMaxBytes } from '../../machines/services/instance.ts';
import type { NodeStatus } from '../../machines/services/node.ts';
import type { StoredCopy } from '../../machines/services/volumes/stored-copy.ts';
import type { AgentBackend, Report } from '../agent/backend.ts';
import type { VolumeBackend } from '../volumes/volume-manager.ts';

const readTimeoutMs = 1000;
const writeTimeoutMs = 10_000;
const localReadOptions = { consistency: 'local' } as const;

/** Connects an agent to the cluster. Reads go to the local server and writes go to the leader. */
export class ClusterAgentBackend implements AgentBackend, VolumeBackend {
  readonly #client: ClusterClient;
  readonly #nodeName: string;
  readonly #getStatus: () => NodeStatus;
  /** The highest log index observed so far. Reads must reflect at least this index. */
  #highestSeenIndex = 0;

  constructor(client: ClusterClient, node: string, getStatus: () => NodeStatus) {
    this.#client = client;
    this.#nodeName = node;
    this.#getStatus = getStatus;
  }

  getAssignments(): Promise<QueryResult<'services.duties'>> {
    return this.#readLocally('services.duties', {
      node: this.#nodeName,
      standing: this.#getStatus(),
    });
  }

  listVolumes(): Promise<QueryResult<'services.volumes'>> {
    return this.#readLocally('services.volumes', { deployment: undefined, node: this.#nodeName });
  }

  async listStoredCopies(): Promise<readonly StoredCopy[]> {
    return (await this.#readLocally('services.storedCopies', { node: this.#nodeName })).copies;
  }

  async listImages(deployment: string): Promise<QueryResult<'services.images'>['images']> {
    return (await this.#readLocally('services.images', { deployment })).images;
  }

  async #readLocally<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
  ): Promise<QueryResult<Name>> {
    const options = {
      ...localReadOptions,
      server: this.#nodeName,
      minIndex: this.#highestSeenIndex,
    };
    const queryResult = await this.#client.query(name, query, options, readTimeoutMs);
    this.#highestSeenIndex = Math.max(this.#highestSeenIndex, queryResult.view.appliedIndex);
    return queryResult.answer;
  }

  async register(): Promise<number> {
    const response = await this.submit({ op: 'services.begin', node: this.#nodeName });
    if (response?.op !== 'services.begin')
      throw new Error('the cluster does not support services yet');
    return response.epoch;
  }

  async report(report: Report): Promise<void> {
    const message = encodeUtf8(truncateMessage(report.message, messageMaxBytes));
    await this.submit({ op: 'services.report', ...report, message });
  }

  async leave(epoch: number): Promise<void> {
    await this.submit({ op: 'services.leave', node: this.#nodeName, epoch });
  }

  async submit(operation: Operation): Promise<OperationResult | undefined> {
    const options = { timeoutMs: writeTimeoutMs };
    const { result, index } = await this.#client.transact(singleOperation(operation), options);
    this.#highestSeenIndex = Math.max(this.#highestSeenIndex, index);
    return result.type === 'done' ? result.answers[0] : undefined;
  }
}

/** Shortens an exit message, keeping the first line (the exit reason) and the end of the output. */
function truncateMessage(message: string, maxBytes: number): string {
  const [reason = '', ...output] = message.split('\n');
  const truncatedReason = truncateUtf8(reason, maxBytes / 2);
  const remainingBytes = maxBytes - Buffer.byteLength(truncatedReason) - 1;
  return [truncatedReason, tailUtf8(output.join('\n'), remainingBytes)].join('\n').trimEnd();
}
