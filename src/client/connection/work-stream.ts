import type { ClientDuplexStream } from '@grpc/grpc-js';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { Backoff, failoverBackoff } from '../../common/platform/backoff.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import type { AttachedWork } from '../../transport/generated/gossipraft/AttachedWork.ts';
import type { WorkReply__Output as WorkReply } from '../../transport/generated/gossipraft/WorkReply.ts';
import type { WorkRequest } from '../../transport/generated/gossipraft/WorkRequest.ts';
import {
  type ForwardedToken,
  isDenial,
  readAccessStatus,
  writeToken,
} from '../../transport/wire/access.ts';
import type { AttachmentSource, Attachments } from './attachments.ts';
import type { LeaderFinder } from './leader-finder.ts';
import { refusalError } from './server-calls.ts';
import type { ServerDirectory } from './server-directory.ts';

export type WorkMessage = Pick<WorkRequest, 'want' | 'settle' | 'settleFollows' | 'token'>;
export type WorkListener = {
  /** Called on each new connection to a leader. The listener must resend its pending claims. */
  opened(): void;
  replied(id: string, jobs: Uint8Array | undefined, notes?: WorkReply['jobNotes']): void;
  /**
   * Called when the claim request `id` is denied. Without an ID, the client's own credentials were
   * denied and the stream is closed.
   */
  denied?(error: ClusterError, id: string | undefined): void;
};

/**
 * The stream counts as dead after this long without a message. The leader sends a keep-alive every
 * second.
 */
const idleTimeoutMs = 3500;
/** Limits the size that claim requests add to a write. Further ones use their own stream. */
const deferredMaxBytes = 256 * 1024;

type WritePipeline = { readonly leader: string | undefined; readonly attachments: Attachments };
type Call = ClientDuplexStream<WorkRequest, WorkReply>;

/** The stream on which workers claim jobs. It reconnects to the current leader until closed. */
export class WorkStream {
  readonly #directory: ServerDirectory;
  readonly #leaderFinder: LeaderFinder;
  readonly #listener: WorkListener;
  readonly #token: ForwardedToken;
  readonly #idleTimeout = new GrowingTimeout(idleTimeoutMs);
  readonly #backoff = new Backoff(failoverBackoff);
  /** Leader hint for the next connection attempt only. */
  #leaderHint: string | undefined;
  #call: Call | undefined;
  readonly #pipeline: WritePipeline;
  /** Identifies this connection in attached requests. Empty if the leader accepts none. */
  #streamKey = '';
  /** Requests that wait for the pipeline's next message. */
  readonly #deferred: WorkMessage[] = [];
  #deferredBytes = 0;
  readonly #source: AttachmentSource = {
    takeDeferred: () => this.#takeDeferred().map(message => this.#toAttachment(message)),
    sendDeferred: () => this.sendDeferred(),
    reconnect: leaderHint => {
      if (!this.#isOpen) return;
      this.#leaderHint = leaderHint;
      this.#scheduleReconnect();
    },
  };
  #isOpen = false;
  #isClosed = false;
  #stopTimer: (() => void) | undefined;

  /** Connects to `leader` if it is given, and otherwise searches for the leader. */
  constructor(
    {
      directory,
      finder,
      pipeline,
      leader,
      token,
    }: {
      readonly directory: ServerDirectory;
      readonly finder: LeaderFinder;
      readonly pipeline: WritePipeline;
      readonly leader: string | undefined;
      readonly token?: ForwardedToken;
    },
    listener: WorkListener,
  ) {
    this.#directory = directory;
    this.#leaderFinder = finder;
    this.#pipeline = pipeline;
    this.#leaderHint = leader;
    this.#listener = listener;
    this.#token = token;
    directory.register(this);
    this.#connect().catch(() => this.#scheduleReconnect());
  }

  /** Sends a message, or drops it if no leader is connected. */
  send(message: WorkMessage): void {
    if (this.#isOpen)
      this.#call?.write({ ...this.#directory.cluster, ...writeToken(this.#token), ...message });
  }

  /**
   * Sends messages inside the client's next write, which the caller submits at once. If that is
   * not possible, they announce the write. Call `sendDeferred` when the write has ended.
   */
  sendWithNextWrite(messages: readonly WorkMessage[]): void {
    const isConnected = this.#streamKey !== '' && this.#pipeline.leader !== undefined;
    if (!isConnected || this.#deferredBytes >= deferredMaxBytes) {
      for (const message of messages) this.send({ ...message, settleFollows: true });
      return;
    }
    this.#deferred.push(...messages);
    for (const { want } of messages) this.#deferredBytes += want?.length ?? 0;
    this.#pipeline.attachments.add(this.#source);
  }

  /** Sends the messages that no write has carried so far. */
  sendDeferred(): void {
    for (const message of this.#takeDeferred()) this.send(message);
  }

  #takeDeferred(): WorkMessage[] {
    this.#deferredBytes = 0;
    return this.#deferred.splice(0);
  }

  #toAttachment(message: WorkMessage): AttachedWork {
    return { streamKey: this.#streamKey, request: { ...writeToken(this.#token), ...message } };
  }

  close(): void {
    this.#isClosed = true;
    this.#pipeline.attachments.delete(this.#source);
    this.#directory.unregister(this);
    this.#disconnect();
  }

  async #connect(): Promise<void> {
    await this.#directory.identify();
    const leaderHint = this.#leaderHint;
    this.#leaderHint = undefined;
    const connection = await this.#leaderFinder.find(leaderHint);
    if (connection === undefined || this.#isClosed) return;
    const call = connection.openWork();
    this.#call = call;
    const onDisconnect = (): void => {
      if (this.#call === call) this.#scheduleReconnect();
    };
    call.on('data', (reply: WorkReply) => {
      if (this.#call === call) this.#onReply(reply);
    });
    call.on('error', error => {
      const refused = this.#call === call ? readAccessStatus(error) : undefined;
      if (refused === undefined || !isDenial(refused)) return onDisconnect();
      this.close();
      this.#listener.denied?.(refusalError(refused), undefined);
    });
    call.on('end', onDisconnect);
    // The handshake identifies the cluster. The leader's reply opens the stream.
    call.write({ ...this.#directory.cluster });
    this.#resetIdleTimer();
  }

  #onReply({ id, jobs, ended, refused, streamKey, jobNotes }: WorkReply): void {
    if (ended !== null) {
      this.#leaderHint = ended.leader;
      this.#scheduleReconnect();
      return;
    }
    this.#resetIdleTimer();
    if (!this.#isOpen) {
      this.#isOpen = true;
      this.#streamKey = streamKey;
      this.#listener.opened();
    }
    if (refused) this.#listener.denied?.(refusalError(refused), id);
    else if (id !== '') this.#listener.replied(id, jobs, jobNotes);
  }

  #resetIdleTimer(): void {
    this.#stopTimer?.();
    this.#stopTimer = startTimer(this.#idleTimeout.ms, () => {
      this.#idleTimeout.expire();
      this.#scheduleReconnect();
    });
  }

  #disconnect(): void {
    this.#stopTimer?.();
    this.#isOpen = false;
    this.#streamKey = '';
    this.#takeDeferred();
    const call = this.#call;
    this.#call = undefined;
    call?.on('error', () => undefined);
    call?.cancel();
  }

  #scheduleReconnect(): void {
    this.#disconnect();
    if (this.#isClosed) return;
    this.#stopTimer = startTimer(this.#backoff.nextMs(), () => {
      this.#connect().catch(() => this.#scheduleReconnect());
    });
  }
}
