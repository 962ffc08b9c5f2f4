import { ClusterError } from '../../common/errors/cluster-error.ts';
import { unlessAborted } from '../../common/platform/abort.ts';
import { Backoff, failoverBackoff } from '../../common/platform/backoff.ts';
import { system, wait } from '../../common/platform/system.ts';
import { GroupCommit } from '../../common/scheduling/group-commit.ts';
import { mebibyte } from '../../common/types.ts';
import { encodeTransact } from '../../machines/runtime/command.ts';
import { decodeResult } from '../../machines/runtime/result.ts';
import type { Ack__Output as Ack } from '../../transport/generated/gossipraft/Ack.ts';
import type { AckEntriesReply__Output as AckReply } from '../../transport/generated/gossipraft/AckEntriesReply.ts';
import type { Door } from '../../transport/generated/gossipraft/Door.ts';
import type { PutEntriesReply__Output as PutReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { readAccessStatus, writeTokens } from '../../transport/wire/access.ts';
import { isChunked, writeCommands } from '../../transport/wire/commands.ts';
import { Attachments } from '../connection/attachments.ts';
import { decodeOrThrow } from '../connection/decode-reply.ts';
import type { LeaderFinder } from '../connection/leader-finder.ts';
import { closedError } from '../connection/no-leader-error.ts';
import { isWrongServer } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
import { countRequestsThatFit, groupIntoEntries } from './batch-entries.ts';
import { type AttemptLimits, ConnectAttempts } from './connect-attempts.ts';
import { InFlightCommands } from './in-flight.ts';
import { LeaderStreams } from './leader-streams.ts';
import {
  type CommandResponse,
  commandTimeoutError,
  type EncodedWrite,
  getRequestToSend,
  isEmptyResult,
  needsEmptyRetry,
  type PendingCommand,
  rejectionError,
  unknownOutcomeError,
} from './pending-command.ts';
import { StallDetector, type StallOptions } from './stall-detector.ts';

const messageMaxBytes = mebibyte;

export type PipelineOptions = StallOptions & { readonly directory: ServerDirectory };

/** Sends a write that the leader found too expensive to accept at once. */
export type Divert = (write: EncodedWrite) => Promise<CommandResponse>;

/**
 * Sends commands to the leader over one session and one stream, batching those that arrive while a
 * message is in flight. After a leader change, unacknowledged commands are resent with their
 * original sequence numbers, which the state machine uses to apply each only once.
 *
 * Without `divert`, the pipeline is for expensive writes: each travels alone, and waits on the
 * leader for its turn. See `WriteLanes`.
 */
export class CommandPipeline {
  /** Claim requests that travel with the next message. */
  readonly attachments = new Attachments();
  readonly #directory: ServerDirectory;
  readonly #leaderFinder: LeaderFinder;
  readonly #divert: Divert | undefined;
  readonly #stallDetector: StallDetector;
  #gateway: Door | undefined;
  #sessionId: number | undefined;
  /**
   * The cluster that issued the session. In another cluster, the ID may belong to another client.
   */
  #sessionClusterId = '';
  #lastSequence = 0;
  /** Commands waiting to be sent, in sequence order. */
  #queue: PendingCommand[] = [];
  /** Commands sent on the current streams and not yet acknowledged. */
  readonly #inFlight = new InFlightCommands<PendingCommand>();
  #pendingBytes = 0;
  #requestCount = 0;
  #commandCount = 0;
  #streams: LeaderStreams | undefined;
  #isConnecting = false;
  /** The reason for which a server last refused the connection, for timeout errors. */
  #lastConnectRefusal: Refused | undefined;
  readonly #backoff = new Backoff(failoverBackoff);
  /** The longer delays after a refusal by the leader itself, which may be replaying its log. */
  readonly #leaderBackoff = new Backoff();
  readonly #attempts: ConnectAttempts;
  readonly #closeController = new AbortController();
  #isPaused = false;
  #isFlushScheduled = false;
  readonly #groupCommit = new GroupCommit(() => this.#flush());

  constructor(options: PipelineOptions, divert?: Divert) {
    this.#directory = options.directory;
    this.#leaderFinder = options.finder;
    this.#divert = divert;
    this.#stallDetector = new StallDetector(options, successor => this.#reconnect(successor));
    this.#attempts = new ConnectAttempts(options, this.#closeController.signal);
  }

  /** The server that commands are currently sent to. */
  get leader(): string | undefined {
    return this.#streams?.server;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  get sent(): { readonly commands: number; readonly messages: number } {
    return { commands: this.#commandCount, messages: this.#requestCount };
  }

  /**
   * Connects ahead of the first write, which appends a session entry to the log. If `gateway` is
   * given, it is advertised to each leader.
   */
  start(gateway?: Door): void {
    const hasGatewayChanged = JSON.stringify(gateway) !== JSON.stringify(this.#gateway);
    this.#gateway = gateway;
    if (hasGatewayChanged) this.#reconnect(this.leader);
    else this.#connect().catch(() => undefined);
  }

  /** Resolves when the transaction is committed and applied. Rejects with a ClusterError. */
  submit(write: EncodedWrite): Promise<CommandResponse> {
    const { request, token, kind, endsAtMs, waitsUntilMs, onBulk } = write;
    if (this.#closeController.signal.aborted) return Promise.reject(closedError());
    const timeoutMs = Math.ceil(endsAtMs - system.now());
    this.#pendingBytes += request.length;
    return new Promise((resolve, reject) => {
      const command: PendingCommand = {
        request,
        token,
        kind,
        endsAtMs,
        waitsUntilMs,
        onBulk,
        resolve,
        reject,
        timer: system.setTimeout(() => this.#failOnTimeout(command), Math.max(0, timeoutMs)),
        sequence: undefined,
        mayHaveEffect: false,
        attempt: undefined,
        blockedBy: 'noLeader',
        rejection: undefined,
      };
      this.#queue.push(command);
      this.#scheduleFlush();
    });
  }

  close(): void {
    this.#closeController.abort();
    this.#stallDetector.stop();
    this.#groupCommit.close();
    this.#streams?.close();
    for (const command of [...this.#inFlight.all(), ...this.#queue]) this.#failOnTimeout(command);
  }

  /** Defers sending, so that the commands of one event-loop iteration form one batch. */
  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    system.setImmediate(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#closeController.signal.aborted) return;
    if (this.#streams === undefined) {
      this.#connect().catch(() => undefined);
      return;
    }
    if (this.#sessionId === undefined) {
      // Leaving the expired session earlier would make the outcomes in flight unknown.
      if (this.#inFlight.size === 0) this.#reconnect(this.leader);
      return;
    }
    if (this.#streams.isWriting || this.#isPaused || this.#queue.length === 0) return;
    if (!this.#isBulk && !this.#groupCommit.isDue(this.#queue.length, this.#inFlight)) return;
    this.#send(this.#streams, this.#takeBatch());
    if (this.#isBulk && this.#queue.length > 0) this.#scheduleFlush();
  }

  get #isBulk(): boolean {
    return this.#divert === undefined;
  }

  #send(streams: LeaderStreams, batch: readonly PendingCommand[]): void {
    const turnWaitMs = this.#getTurnWaitMs(batch);
    this.#groupCommit.markSent();
    this.#requestCount += 1;
    this.#commandCount += batch.length;
    const requestId = this.#requestCount;
    for (const [index, command] of batch.entries()) {
      command.attempt = { requestId, index, mayHaveCommitted: command.mayHaveEffect };
      command.mayHaveEffect = true;
      this.#inFlight.add(command);
    }
    const commands = groupIntoEntries(batch).map(entry => this.#encodeEntry(entry));
    const request = {
      requestId,
      refusalsOnly: true,
      ...(turnWaitMs !== undefined && { turnWaitMs }),
      ...this.#directory.cluster,
      ...writeTokens(batch),
      work: this.attachments.take(isChunked(commands)),
    };
    streams.write(writeCommands(request, commands));
    this.#expectAck();
  }

  /** A write that may have committed cannot change its session, so it waits as long as it must. */
  #getTurnWaitMs(batch: readonly PendingCommand[]): number | undefined {
    if (batch.some(({ mayHaveEffect }) => mayHaveEffect)) return undefined;
    if (!this.#isBulk) return 0;
    return Math.max(1, Math.floor((batch[0]?.waitsUntilMs ?? 0) - system.now()));
  }

  #takeBatch(): PendingCommand[] {
    // Send retried commands in a batch of their own. Otherwise new commands that keep getting the
    // batch rejected would starve the retries.
    const firstUnsentIndex = this.#queue.findIndex(({ sequence }) => sequence === undefined);
    const readyCount = firstUnsentIndex > 0 ? firstUnsentIndex : this.#queue.length;
    const countMax = this.#isBulk ? 1 : readyCount;
    const count = countRequestsThatFit(this.#queue, { bytesMax: messageMaxBytes, countMax });
    const batch = this.#queue.splice(0, count);
    for (const command of batch) {
      if (command.sequence !== undefined) continue;
      this.#lastSequence += 1;
      command.sequence = this.#lastSequence;
    }
    return batch;
  }

  #encodeEntry(entry: readonly PendingCommand[]): Uint8Array {
    const items = entry.map(command => ({
      sequence: command.sequence ?? 0,
      request: getRequestToSend(command),
    }));
    const ackedBelow = this.#oldestSequence(items[0]?.sequence ?? 0);
    return encodeTransact({ session: this.#sessionId ?? 0, ackedBelow }, items);
  }

  /** Returns the lowest sequence number that still awaits a result. */
  #oldestSequence(sequence: number): number {
    const oldestQueuedSequence = this.#queue[0]?.sequence ?? sequence;
    return Math.min(sequence, oldestQueuedSequence, this.#inFlight.oldestSequence());
  }

  /** The leader replies only to the messages that it refuses. */
  #onReply({ requestId, refused }: PutReply): void {
    const commands = this.#inFlight.findByRequest(requestId);
    if (commands.length > 0) this.#onRefused(commands, refused);
    this.#flush();
  }

  /**
   * Handles refused commands. This attempt had no effect, but an earlier one may have committed.
   */
  #onRefused(commands: readonly PendingCommand[], refused: Refused | null | undefined): void {
    for (const command of commands) {
      command.mayHaveEffect = command.attempt?.mayHaveCommitted === true;
      command.blockedBy = refused?.reason === 'REFUSAL_OVERLOADED' ? 'overloaded' : 'noLeader';
    }
    this.#requeue(commands);
    const isRetryable =
      refused?.reason === 'REFUSAL_OVERLOADED' || refused?.reason === 'REFUSAL_TRANSFERRING';
    const hadNoTurn = refused?.reason === 'REFUSAL_OVERLOADED' && refused.transactions.length > 0;
    if (isRetryable && !hadNoTurn) this.#pause();
    else if (isWrongServer(refused)) this.#reconnect(refused?.leader);
    else this.#reject(commands, refused);
  }

  #reject(commands: readonly PendingCommand[], refused: Refused | null | undefined): void {
    const rejectedIndexes = refused?.transactions ?? [];
    for (const command of commands) {
      const index = command.attempt?.index ?? 0;
      // If the refusal names specific commands, the others are resent.
      if (rejectedIndexes.length > 0 && !rejectedIndexes.includes(index)) continue;
      if (needsEmptyRetry(command, refused)) {
        command.rejection = rejectionError(refused, index);
        continue;
      }
      this.#remove(command);
      if (this.#divert && refused?.reason === 'REFUSAL_OVERLOADED' && !command.mayHaveEffect) {
        command.resolve(this.#divert(command));
        continue;
      }
      const error = rejectionError(refused, index);
      command.reject(command.mayHaveEffect ? unknownOutcomeError(error.message) : error);
    }
  }

  #pause(): void {
    this.#isPaused = true;
    system.setTimeout(() => {
      this.#isPaused = false;
      this.#flush();
    }, this.#backoff.nextMs());
  }

  #onAck({ acks }: AckReply): void {
    for (const ack of acks) {
      const command = this.#inFlight.get(ack.sequence);
      if (command !== undefined) this.#resolveCommand(command, ack);
    }
    this.#stallDetector.stop();
    this.#expectAck();
    this.#flush();
  }

  #resolveCommand(command: PendingCommand, { position, result: bytes, journalEpoch }: Ack): void {
    try {
      const result = decodeOrThrow(() => decodeResult(bytes));
      if (result.type === 'sessionExpired') {
        this.#onSessionExpired(command);
        return;
      }
      const { term, index } = position ?? { term: 0, index: 0 };
      if (command.rejection && isEmptyResult(result)) command.reject(command.rejection);
      else
        command.resolve({ result, term, index, leader: this.#streams?.server ?? '', journalEpoch });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      command.reject(unknownOutcomeError(error.message));
    }
    this.#remove(command);
  }

  /** This attempt had no effect, so the command moves to a new session unless it was a retry. */
  #onSessionExpired(command: PendingCommand): void {
    command.mayHaveEffect = command.attempt?.mayHaveCommitted === true;
    this.#requeue([command]);
    this.#sessionId = undefined;
  }

  #failOnTimeout(command: PendingCommand): void {
    this.#remove(command);
    const [refusal, finder] = [this.#lastConnectRefusal, this.#leaderFinder];
    command.reject(commandTimeoutError(command, { leader: this.leader, refusal, finder }));
  }

  #remove(command: PendingCommand): void {
    system.clearTimeout(command.timer);
    this.#pendingBytes -= command.request.length;
    // A command is either in flight or queued, so the linear search can usually be skipped.
    if (this.#inFlight.delete(command)) return;
    const index = this.#queue.indexOf(command);
    if (index >= 0) this.#queue.splice(index, 1);
  }

  /** Moves unacknowledged commands back to the queue, in sequence order. */
  #requeue(commands: readonly PendingCommand[]): void {
    for (const command of commands) this.#inFlight.delete(command);
    this.#queue = [...commands, ...this.#queue].sort(
      (a, b) => (a.sequence ?? Number.MAX_VALUE) - (b.sequence ?? Number.MAX_VALUE),
    );
  }

  #reconnect(leaderHint: string | undefined): void {
    this.#streams?.close();
    this.#streams = undefined;
    this.#stallDetector.stop();
    this.#requeue(this.#inFlight.all());
    this.attachments.onDisconnect(leaderHint);
    this.#connect(leaderHint).catch(() => undefined);
  }

  #expectAck(): void {
    if (this.#inFlight.size > 0 && this.leader !== undefined)
      this.#stallDetector.expect(this.leader);
  }

  async #connect(successor?: string): Promise<void> {
    if (this.#isConnecting) return;
    this.#isConnecting = true;
    // Use the leader hint only once, because it may be stale.
    let hint = successor;
    while (this.#streams === undefined && !this.#closeController.signal.aborted) {
      await this.#directory.identify();
      const connection = await this.#leaderFinder.find(hint);
      hint = undefined;
      // The cluster may have bootstrapped during the search, and the session must be tied to its
      // ID.
      await this.#directory.identify();
      if (connection === undefined || this.#closeController.signal.aborted) break;
      const refusal = await this.#attempts
        .run(connection.id, limits => this.#tryConnect(connection, limits))
        .catch(readAccessStatus);
      this.#recordRefusal(refusal);
      if (this.#onDenied(refusal)) return;
      if (this.#streams === undefined) await wait(this.#getConnectDelayMs(refusal));
    }
    this.#isConnecting = false;
    if (this.#closeController.signal.aborted) this.#streams?.close();
    else this.#flush();
  }

  /** Handles a denial of the client's own identity. Returns whether connecting has stopped. */
  #onDenied(refusal: Refused | undefined): boolean {
    // The session belongs to another identity, for example after a change of certificate.
    if (refusal?.reason === 'REFUSAL_PERMISSION_DENIED') this.#sessionId = undefined;
    if (refusal?.reason !== 'REFUSAL_UNAUTHENTICATED') return false;
    this.#reject([...this.#queue], refusal);
    // A gateway keeps trying, because its certificate can be replaced while it runs.
    this.#isConnecting = this.#gateway !== undefined;
    return !this.#isConnecting;
  }

  /**
   * Records why connecting failed, for use in timeout errors. A leader's refusal is kept until a
   * connection succeeds; any other refusal is replaced on the next attempt.
   */
  #recordRefusal(refusal: Refused | undefined): void {
    const isFromLeader =
      this.#lastConnectRefusal !== undefined && !isWrongServer(this.#lastConnectRefusal);
    if (this.#streams !== undefined) this.#lastConnectRefusal = undefined;
    else if (refusal?.reason === 'REFUSAL_NOT_LEADER' || refusal === undefined) {
      if (!isFromLeader) this.#lastConnectRefusal = undefined;
    } else this.#lastConnectRefusal = refusal;
  }

  #getConnectDelayMs(refusal: Refused | undefined): number {
    const isFromLeader = refusal !== undefined && !isWrongServer(refusal);
    return (isFromLeader ? this.#leaderBackoff : this.#backoff).nextMs();
  }

  async #tryConnect(
    connection: ServerConnection,
    { timeoutMs, signal }: AttemptLimits,
  ): Promise<Refused | undefined> {
    const directory = this.#directory;
    while (
      this.#sessionId === undefined ||
      this.#sessionClusterId !== directory.cluster.clusterId
    ) {
      const { clusterId } = directory.cluster;
      const opening = connection.openSession(system.randomUUID(), timeoutMs);
      const reply = await unlessAborted(opening, signal);
      if (reply.sessionId === undefined) return reply.refused ?? undefined;
      this.#beginSession(reply.sessionId);
      this.#sessionClusterId = clusterId;
      // The last lookup may have begun before the cluster had an ID. Replace such a session now,
      // because replacing it at a failover would make the outcomes in flight unknown.
      await directory.identify();
    }
    const gateway = this.#gateway;
    const streams = await LeaderStreams.open(connection, {
      session: this.#sessionId ?? 0,
      gateway,
      isBulk: this.#isBulk,
      timeoutMs,
      signal,
    });
    if (!(streams instanceof LeaderStreams)) return streams;
    this.#streams = streams;
    streams.listen({
      onReply: reply => this.#onReply(reply),
      onAck: reply => this.#onAck(reply),
      onProgress: sizeBytes => {
        this.#stallDetector.recordProgress();
        connection.path.recordSent(sizeBytes);
        this.#flush();
      },
      onDisconnect: hint => this.#reconnect(hint),
    });
    if (gateway?.url !== this.#gateway?.url) this.#reconnect(connection.id);
    return undefined;
  }

  /**
   * Starts a new session. Commands that may have committed in the old one cannot be deduplicated,
   * so they fail with an unknown outcome. The others get new sequence numbers.
   */
  #beginSession(session: number): void {
    this.#sessionId = session;
    this.#lastSequence = 0;
    for (const command of [...this.#queue]) {
      if (command.mayHaveEffect) {
        this.#remove(command);
        command.reject(unknownOutcomeError('the client session has ended'));
      }
      command.sequence = undefined;
    }
  }
}
