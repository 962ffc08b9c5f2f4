import type { ClusterClient } from '../../client/cluster-client.ts';
import { cutText, textEnd, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Answer, Operation, QueryAnswer } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import { messageMaxBytes } from '../../machines/services/instance.ts';
import type { NodeStanding } from '../../machines/services/node.ts';
import type { AgentDoor, Report } from '../agent/agent.ts';

const askTimeoutMs = 1000;
const sayTimeoutMs = 10_000;
const local = { consistency: 'local' } as const;

/** Connects an agent to the cluster. Reads go to the local server and writes go to the leader. */
export class ClusterAgentDoor implements AgentDoor {
  readonly #client: ClusterClient;
  readonly #node: string;
  readonly #standing: () => NodeStanding;
  /** The highest log index observed so far. Reads must reflect at least this index. */
  #seenIndex = 0;

  constructor(client: ClusterClient, node: string, standing: () => NodeStanding) {
    this.#client = client;
    this.#node = node;
    this.#standing = standing;
  }

  async duties(): Promise<QueryAnswer<'services.duties'>> {
    const query = { node: this.#node, standing: this.#standing() };
    const demand = { ...local, server: this.#node, minIndex: this.#seenIndex };
    const read = await this.#client.query('services.duties', query, demand, askTimeoutMs);
    this.#seenIndex = Math.max(this.#seenIndex, read.view.appliedIndex);
    return read.answer;
  }

  async begin(): Promise<number> {
    const answer = await this.#say({ op: 'services.begin', node: this.#node });
    if (answer?.op !== 'services.begin')
      throw new Error('the cluster does not support services yet');
    return answer.epoch;
  }

  async report(report: Report): Promise<void> {
    const message = utf8BytesOf(shortened(report.message, messageMaxBytes));
    await this.#say({ op: 'services.report', ...report, message });
  }

  async leave(epoch: number): Promise<void> {
    await this.#say({ op: 'services.leave', node: this.#node, epoch });
  }

  async #say(operation: Operation): Promise<Answer | undefined> {
    const options = { timeoutMs: sayTimeoutMs, idempotency: undefined };
    const { result, index } = await this.#client.transact(only(operation), options);
    this.#seenIndex = Math.max(this.#seenIndex, index);
    return result.type === 'done' ? result.answers[0] : undefined;
  }
}

/** Shortens an exit message, keeping the first line (the exit reason) and the end of the output. */
function shortened(message: string, maxBytes: number): string {
  const [how = '', ...written] = message.split('\n');
  const first = cutText(how, maxBytes / 2);
  const room = maxBytes - Buffer.byteLength(first) - 1;
  return [first, textEnd(written.join('\n'), room)].join('\n').trimEnd();
}
