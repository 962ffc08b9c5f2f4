import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { mebibyte } from '../../common/types.ts';
import {
  encodeRequest,
  encodeTransact,
  type TransactRequest,
} from '../../machines/runtime/command.ts';
import { decodeResult, type Result } from '../../machines/runtime/result.ts';
import type { Ack__Output as Ack } from '../../transport/generated/gossipraft/Ack.ts';
import type { AckEntriesReply__Output as AckReply } from '../../transport/generated/gossipraft/AckEntriesReply.ts';
import type { Door } from '../../transport/generated/gossipraft/Door.ts';
import type { PutEntriesReply__Output as PutReply } from '../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { writeCommands } from '../../transport/wire/commands.ts';
import { understood } from '../connection/decode-reply.ts';
import type { LeaderFinder } from '../connection/leader-finder.ts';
import { closedError } from '../connection/no-leader-error.ts';
import { isElsewhere } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
import { countThatFit, entriesOf } from './batch-entries.ts';
import { GroupCommit } from './group-commit.ts';
import { type Flight, UnderWay } from './in-flight.ts';
import { LeaderStreams } from './leader-streams.ts';
import { lateError, type Obstacle, rejectionError, unknownOutcome } from './pending-command.ts';
import { StallGuard } from './stall-detector.ts';

/** What the log has made of a request, in which entry, and the leader that said so. */
export type CommandAnswer = {
  readonly result: Result;
  readonly term: number;
  readonly index: number;
  readonly leader: string;
};

type Pending = {
  /** In bytes. The session is the pipeline's affair. */
  readonly request: Uint8Array;
  readonly resolve: (answer: CommandAnswer) => void;
  readonly reject: (error: ClusterError) => void;
  readonly timer: NodeJS.Timeout;
  /** Its place in the session, given when it is sent first. */
  sequence: number | undefined;
  /** It was handed to a server that did not refuse it: it may have had its effect. */
  mayHaveEffect: boolean;
  /** The message in which it was sent last. */
  flight: Flight | undefined;
  obstacle: Obstacle;
};

const messageMaxBytes = mebibyte;
const attemptTimeoutMs = 1000;
const pauseMs = 50;

/**
 * The way of commands to the leader: one session, one stream. What arrives while a message is on
 * its way goes with the next one. When the leader changes, everything that was not acknowledged is
 * sent again under its old sequence number, and the log sees to it that it counts once.
 */
export class CommandPipeline {
  readonly #directory: ServerDirectory;
  readonly #finder: LeaderFinder;
  /** Bytes of puts that wait here; more are turned away. */
  readonly #pendingMaxBytes: number;
  readonly #guard: StallGuard;
  #door: Door | undefined;
  #session: number | undefined;
  /** Where the session was opened: in another cluster, its number may be somebody else's. */
  #sessionCluster = '';
  #lastSequence = 0;
  /** To be sent, in order of their sequence. */
  #waiting: Pending[] = [];
  /** Sent on the present streams, not acknowledged yet. */
  readonly #outstanding = new UnderWay<Pending>();
  #pendingBytes = 0;
  #requestCount = 0;
  #commandCount = 0;
  #streams: LeaderStreams | undefined;
  #isConnecting = false;
  /** Why the servers want nothing to do with us, in their words. */
  #refusal: Refused | undefined;
  readonly #closed = new AbortController();
  #isPaused = false;
  #isPumpPlanned = false;
  readonly #groups = new GroupCommit(() => this.#pump());

  constructor(options: {
    readonly directory: ServerDirectory;
    readonly finder: LeaderFinder;
    readonly pendingMaxBytes: number;
    /** A leader that says nothing for this long while we wait is asked for anew. */
    readonly stallMs: number;
  }) {
    this.#directory = options.directory;
    this.#finder = options.finder;
    this.#pendingMaxBytes = options.pendingMaxBytes;
    this.#guard = new StallGuard(options, successor => this.#lost(successor));
  }

  /** The server on whose streams puts go now. */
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
   * Connects before the first put comes. That puts a session into the log. Whoever leads is told
   * where people reach us, if they do.
   */
  start(door?: Door): void {
    this.#door = door;
    this.#connect().catch(() => undefined);
  }

  /** Resolves when the transaction is committed and applied. Rejects with a ClusterError. */
  submit(transaction: TransactRequest, timeoutMs: number): Promise<CommandAnswer> {
    if (this.#closed.signal.aborted) return Promise.reject(closedError());
    const request = encodeRequest(transaction);
    if (this.#pendingBytes + request.length > this.#pendingMaxBytes) {
      const text = 'too much waits for its commit at this client server already';
      return Promise.reject(new ClusterError('overloaded', text));
    }
    this.#pendingBytes += request.length;
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        request,
        resolve,
        reject,
        timer: setTimeout(() => this.#expire(pending), timeoutMs),
        sequence: undefined,
        mayHaveEffect: false,
        flight: undefined,
        obstacle: 'noLeader',
      };
      this.#waiting.push(pending);
      this.#pumpSoon();
    });
  }

  close(): void {
    this.#closed.abort();
    this.#guard.stop();
    this.#groups.close();
    this.#streams?.close();
    for (const pending of [...this.#outstanding.all(), ...this.#waiting]) this.#expire(pending);
  }

  /** Whatever comes in this turn of the event loop goes together. */
  #pumpSoon(): void {
    if (this.#isPumpPlanned) return;
    this.#isPumpPlanned = true;
    setImmediate(() => {
      this.#isPumpPlanned = false;
      this.#pump();
    });
  }

  #pump(): void {
    if (this.#closed.signal.aborted) return;
    if (this.#streams === undefined) {
      this.#connect().catch(() => undefined);
      return;
    }
    if (this.#streams.isWriting || this.#isPaused || this.#waiting.length === 0) return;
    if (!this.#groups.isDue(this.#waiting.length, this.#outstanding)) return;
    const batch = this.#takeBatch();
    this.#groups.sent();
    this.#requestCount += 1;
    this.#commandCount += batch.length;
    const requestId = this.#requestCount;
    for (const [place, pending] of batch.entries()) {
      pending.flight = { requestId, place, wasOpen: pending.mayHaveEffect };
      pending.mayHaveEffect = true;
      this.#outstanding.add(pending);
    }
    const commands = entriesOf(batch).map(entry => this.#encode(entry));
    const request = { requestId, refusalsOnly: true, ...this.#directory.cluster };
    this.#streams.write(writeCommands(request, commands));
    this.#expectAnswer();
  }

  #takeBatch(): Pending[] {
    // Retries go without new requests: a steady stream of rejected ones would starve them.
    const firstNew = this.#waiting.findIndex(({ sequence }) => sequence === undefined);
    const countMax = firstNew > 0 ? firstNew : this.#waiting.length;
    const count = countThatFit(this.#waiting, { bytesMax: messageMaxBytes, countMax });
    const batch = this.#waiting.splice(0, count);
    for (const pending of batch) {
      if (pending.sequence !== undefined) continue;
      this.#lastSequence += 1;
      pending.sequence = this.#lastSequence;
    }
    return batch;
  }

  #encode(entry: readonly Pending[]): Uint8Array {
    const items = entry.map(({ sequence = 0, request }) => ({ sequence, request }));
    const ackedBelow = this.#oldestSequence(items[0]?.sequence ?? 0);
    return encodeTransact({ session: this.#session ?? 0, ackedBelow }, items);
  }

  /** Below it, nobody here waits for an answer. */
  #oldestSequence(own: number): number {
    const waiting = this.#waiting[0]?.sequence ?? own;
    return Math.min(own, waiting, this.#outstanding.oldestSequence());
  }

  /** Older servers also say that they have taken a message. */
  #replied({ requestId, accepted, refused }: PutReply): void {
    if (accepted !== undefined && accepted !== null) return;
    const puts = this.#outstanding.ofMessage(requestId);
    if (puts.length > 0) this.#refused(puts, refused);
    this.#pump();
  }

  /** The server has not taken them: on this way they have had no effect. */
  #refused(puts: readonly Pending[], refused: Refused | null | undefined): void {
    for (const pending of puts) {
      pending.mayHaveEffect = pending.flight?.wasOpen === true;
      pending.obstacle = refused?.reason === 'REFUSAL_OVERLOADED' ? 'overloaded' : 'noLeader';
    }
    this.#requeue(puts);
    const isForNow =
      refused?.reason === 'REFUSAL_OVERLOADED' || refused?.reason === 'REFUSAL_TRANSFERRING';
    if (isForNow) this.#pause();
    else if (isElsewhere(refused)) this.#lost(refused?.leader);
    else this.#reject(puts, refused);
  }

  #reject(puts: readonly Pending[], refused: Refused | null | undefined): void {
    const named = refused?.transactions ?? [];
    for (const pending of puts) {
      // Those that stand in nobody's way are sent again.
      if (named.length > 0 && !named.includes(pending.flight?.place ?? 0)) continue;
      this.#forget(pending);
      const error = rejectionError(refused, pending.flight?.place ?? 0);
      pending.reject(pending.mayHaveEffect ? unknownOutcome(error.message) : error);
    }
  }

  #pause(): void {
    this.#isPaused = true;
    setTimeout(() => {
      this.#isPaused = false;
      this.#pump();
    }, pauseMs);
  }

  #acked({ acks }: AckReply): void {
    for (const ack of acks) {
      const pending = this.#outstanding.get(ack.sequence);
      if (pending !== undefined) this.#settle(pending, ack);
    }
    this.#guard.stop();
    this.#expectAnswer();
    this.#pump();
  }

  #settle(pending: Pending, { position, result: bytes }: Ack): void {
    this.#forget(pending);
    try {
      const result = understood(() => decodeResult(bytes));
      const { term, index } = position ?? { term: 0, index: 0 };
      if (result.type === 'sessionExpired') this.#sessionExpired(pending);
      else pending.resolve({ result, term, index, leader: this.#streams?.server ?? '' });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      pending.reject(unknownOutcome(error.message));
    }
  }

  /** The cluster has forgotten our session: what had been sent in it may have worked or not. */
  #sessionExpired(pending: Pending): void {
    pending.reject(unknownOutcome('the cluster no longer knows the session of this request'));
    this.#session = undefined;
    this.#lost(this.#streams?.server);
  }

  #expire(pending: Pending): void {
    this.#forget(pending);
    const [refusal, finder] = [this.#refusal, this.#finder];
    pending.reject(lateError(pending, { leader: this.leader, refusal, finder }));
  }

  #forget(pending: Pending): void {
    clearTimeout(pending.timer);
    this.#pendingBytes -= pending.request.length;
    // It stands in one place or the other; the queue is only searched when it must be there.
    if (this.#outstanding.delete(pending)) return;
    const place = this.#waiting.indexOf(pending);
    if (place >= 0) this.#waiting.splice(place, 1);
  }

  /** What was sent and not acknowledged waits again, in its old order. */
  #requeue(puts: readonly Pending[]): void {
    for (const pending of puts) this.#outstanding.delete(pending);
    this.#waiting = [...puts, ...this.#waiting].sort(
      (a, b) => (a.sequence ?? Number.MAX_VALUE) - (b.sequence ?? Number.MAX_VALUE),
    );
  }

  #lost(leaderHint: string | undefined): void {
    this.#streams?.close();
    this.#streams = undefined;
    this.#guard.stop();
    this.#requeue(this.#outstanding.all());
    this.#connect(leaderHint).catch(() => undefined);
  }

  #expectAnswer(): void {
    if (this.#outstanding.size > 0 && this.leader !== undefined) this.#guard.expect(this.leader);
  }

  async #connect(successor?: string): Promise<void> {
    if (this.#isConnecting) return;
    this.#isConnecting = true;
    // A hint is followed once: it may be out of date.
    let hint = successor;
    while (this.#streams === undefined && !this.#closed.signal.aborted) {
      await this.#directory.identify();
      const connection = await this.#finder.find(hint);
      hint = undefined;
      // The cluster may have been founded meanwhile: a session belongs to the one that is known.
      await this.#directory.identify();
      if (connection === undefined || this.#closed.signal.aborted) break;
      this.#note(await this.#tryServer(connection).catch(() => undefined));
      if (this.#streams === undefined) await wait(pauseMs);
    }
    this.#isConnecting = false;
    if (this.#closed.signal.aborted) this.#streams?.close();
    else this.#pump();
  }

  /** What a leader says of itself counts until somebody takes us; a stranger's word, once. */
  #note(refusal: Refused | undefined): void {
    const isOfLeader = this.#refusal !== undefined && !isElsewhere(this.#refusal);
    if (this.#streams !== undefined) this.#refusal = undefined;
    else if (refusal?.reason === 'REFUSAL_NOT_LEADER' || refusal === undefined) {
      if (!isOfLeader) this.#refusal = undefined;
    } else this.#refusal = refusal;
  }

  async #tryServer(connection: ServerConnection): Promise<Refused | undefined> {
    const { clusterId } = this.#directory.cluster;
    if (this.#session === undefined || this.#sessionCluster !== clusterId) {
      const reply = await connection.openSession(randomUUID(), attemptTimeoutMs);
      if (reply.sessionId === undefined) return reply.refused ?? undefined;
      this.#beginSession(reply.sessionId);
      this.#sessionCluster = clusterId;
    }
    const streams = await LeaderStreams.open(connection, {
      session: this.#session ?? 0,
      door: this.#door,
      timeoutMs: attemptTimeoutMs,
      closed: this.#closed.signal,
    });
    if (!(streams instanceof LeaderStreams)) return streams;
    this.#streams = streams;
    streams.listen({
      replied: reply => this.#replied(reply),
      acked: reply => this.#acked(reply),
      progressed: () => {
        this.#guard.progressed();
        this.#pump();
      },
      lost: hint => this.#lost(hint),
    });
    return undefined;
  }

  /** Puts of an older session keep their open fate; the others begin anew in this one. */
  #beginSession(session: number): void {
    this.#session = session;
    this.#lastSequence = 0;
    for (const pending of [...this.#waiting]) {
      if (pending.mayHaveEffect) {
        this.#forget(pending);
        pending.reject(unknownOutcome('the session of this request has ended'));
      }
      pending.sequence = undefined;
    }
  }
}
