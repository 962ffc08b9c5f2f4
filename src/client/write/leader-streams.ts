import { system } from '../../common/platform/system.ts';
import type { AckEntriesReply__Output as AckReply } from '../../transport/generated/gossipraft/AckEntriesReply.ts';
import type { Door } from '../../transport/generated/gossipraft/Door.ts';
import type { PutEntriesReply__Output as PutReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { PutEntriesRequest } from '../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { CountedWriter } from '../../transport/grpc/counted-writer.ts';
import type { AckCall, PutCall } from '../../transport/local/local-server.ts';
import { chunkMaxBytes } from '../../transport/wire/chunks.ts';
import type { ServerConnection } from '../connection/server-connection.ts';

export type LeaderListener = {
  onReply(reply: PutReply): void;
  /** Called with acknowledgements. An empty reply is a keep-alive. */
  onAck(reply: AckReply): void;
  /** Called when a chunk of the current write has been flushed. */
  onProgress(sizeBytes: number): void;
  /** Called once, when the server loses leadership or becomes unreachable. */
  onDisconnect(leaderHint: string | undefined): void;
};

type OpenStreamsOptions = {
  readonly session: number;
  /** The gateway address to advertise to the leader. */
  readonly gateway: Door | undefined;
  readonly isBulk: boolean;
  readonly timeoutMs: number;
  /** Aborts when the client is closed or has found another leader. */
  readonly signal: AbortSignal;
};

const bufferedMaxBytes = 2 * chunkMaxBytes;
const messageOverheadBytes = 64;

/** The open streams to the leader: commands go out, acknowledgements come in. */
export class LeaderStreams {
  readonly server: string;
  readonly #putStream: PutCall;
  readonly #ackStream: AckCall;
  readonly #writer: CountedWriter<PutEntriesRequest>;
  #unsentMessages: Iterator<PutEntriesRequest> | undefined;
  #listener: LeaderListener | undefined;

  private constructor(server: string, ackStream: AckCall, putStream: PutCall) {
    this.server = server;
    this.#ackStream = ackStream;
    this.#putStream = putStream;
    this.#writer = new CountedWriter(putStream);
  }

  /**
   * Opens the streams to a server. Resolves with the server's refusal instead if it is not the
   * leader.
   */
  static async open(
    connection: ServerConnection,
    { session, gateway, isBulk, timeoutMs, signal }: OpenStreamsOptions,
  ): Promise<LeaderStreams | Refused> {
    signal.throwIfAborted();
    const ackStream = connection.openAcks(session, gateway, isBulk);
    const refusal = await awaitFirstReply(ackStream, timeoutMs, signal);
    if (refusal !== undefined) return refusal;
    if (signal.aborted) {
      ackStream.cancel();
      throw new Error('the attempt to connect to the leader was given up');
    }
    return new LeaderStreams(connection.id, ackStream, connection.openPuts());
  }

  listen(listener: LeaderListener): void {
    this.#listener = listener;
    this.#ackStream.on('data', (reply: AckReply) => {
      this.#listener?.onAck(reply);
      if (reply.ended !== null) this.#disconnect(reply.ended.leader);
    });
    this.#ackStream.resume();
    this.#putStream.on('data', (reply: PutReply) => this.#listener?.onReply(reply));
    for (const stream of [this.#ackStream, this.#putStream]) {
      stream.on('error', () => this.#disconnect(undefined));
      stream.on('end', () => this.#disconnect(undefined));
    }
  }

  /** Whether messages of the last `write` are still unsent. */
  get isWriting(): boolean {
    return this.#unsentMessages !== undefined;
  }

  /** Sends the messages in order, respecting the stream's backpressure. */
  write(messages: Iterator<PutEntriesRequest>): void {
    this.#unsentMessages = messages;
    this.#flush();
  }

  close(): void {
    this.#listener = undefined;
    this.#unsentMessages = undefined;
    this.#ackStream.on('error', () => undefined);
    this.#putStream.on('error', () => undefined);
    this.#ackStream.cancel();
    this.#putStream.cancel();
  }

  #flush(): void {
    while (this.#writer.isOpen && this.#writer.waitingBytes < bufferedMaxBytes) {
      const next = this.#unsentMessages?.next();
      if (next === undefined || next.done === true) {
        this.#unsentMessages = undefined;
        return;
      }
      const sizeBytes = estimateBytes(next.value);
      this.#writer.write(next.value, sizeBytes, () => {
        this.#flush();
        this.#listener?.onProgress(sizeBytes);
      });
    }
  }

  #disconnect(leaderHint: string | undefined): void {
    const listener = this.#listener;
    this.close();
    listener?.onDisconnect(leaderHint);
  }
}

/** Waits for the first reply: empty if the leader accepted the subscription, or else a refusal. */
function awaitFirstReply(
  ackStream: AckCall,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Refused | undefined> {
  return new Promise((resolve, reject) => {
    const cleanUp = (): void => {
      system.clearTimeout(timer);
      signal.removeEventListener('abort', cancel);
      ackStream.removeAllListeners('data');
    };
    const cancel = (): void => {
      cleanUp();
      ackStream.cancel();
      reject(new Error('no response on the acknowledgement stream'));
    };
    const timer = system.setTimeout(cancel, timeoutMs);
    signal.addEventListener('abort', cancel);
    ackStream.once('data', ({ ended }: AckReply) => {
      cleanUp();
      ackStream.pause();
      resolve(ended ?? undefined);
    });
    ackStream.on('error', error => {
      cleanUp();
      reject(error);
    });
  });
}

const estimateBytes = ({ commands }: PutEntriesRequest): number =>
  (commands ?? []).reduce((sum, { length }) => sum + length, messageOverheadBytes);
