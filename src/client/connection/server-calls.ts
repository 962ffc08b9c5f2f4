import { setTimeout as wait } from 'node:timers/promises';
import type { ServiceError } from '@grpc/grpc-js';
import { ClusterError, type ClusterErrorCode } from '../../common/errors/cluster-error.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { LeaderFinder } from './leader-finder.ts';
import { closedError } from './no-leader-error.ts';
import type { ServerConnection } from './server-connection.ts';
import type { ServerDirectory } from './server-directory.ts';

const attemptTimeoutMs = 1000;
const pauseMs = 50;
/** An unresponsive server is tried last for this long. */
const silentMs = 10_000;

/** Sends a request to one server, or with retries to any server or to the leader. */
export class ServerCalls {
  readonly #directory: ServerDirectory;
  readonly #finder: LeaderFinder;
  /** The server that most recently responded as leader. */
  #leader: string | undefined;
  readonly #hint: () => string | undefined;
  #turn = 0;
  /** For each unresponsive server, the time until which it is tried last. */
  readonly #silent = new Map<string, number>();

  /** `hint` returns the presumed leader, if one is known. */
  constructor(
    directory: ServerDirectory,
    finder = new LeaderFinder(directory),
    hint: () => string | undefined = () => undefined,
  ) {
    this.#directory = directory;
    this.#finder = finder;
    this.#hint = hint;
  }

  async ask<Reply extends { refused?: Refused | null }>(
    server: string,
    ask: (connection: ServerConnection) => Promise<Reply>,
  ): Promise<Reply> {
    const connection = this.#directory.connections.find(({ id }) => id === server);
    if (connection === undefined) {
      const known = this.#directory.connections.map(({ id }) => id).join(', ');
      throw new ClusterError('unknownServer', `there is no server "${server}", only ${known}`);
    }
    await this.#directory.identify();
    const reply = await ask(connection).catch(() => undefined);
    if (reply === undefined) throw unreachableServer(server);
    if (reply.refused) throw refusalError(reply.refused);
    return reply;
  }

  /** Tries each server in turn until one serves the request. */
  async askAny<Reply extends { refused?: Refused | null }>(
    timeoutMs: number,
    ask: (connection: ServerConnection, attemptMs: number) => Promise<Reply>,
  ): Promise<Reply> {
    const deadline = Date.now() + timeoutMs;
    await this.#directory.identify();
    let refusal: Refused | undefined;
    const servers = this.#inTurn();
    for (const [place, connection] of servers.entries()) {
      const leftMs = deadline - Date.now();
      if (leftMs <= 0) break;
      // Leave time for the remaining servers.
      const isLast = place === servers.length - 1;
      const attemptMs = Math.min(attemptTimeoutMs, isLast ? leftMs : leftMs / 2);
      const reply = await ask(connection, attemptMs).catch(() => undefined);
      if (reply === undefined) this.#silent.set(connection.id, performance.now() + silentMs);
      else this.#silent.delete(connection.id);
      if (reply !== undefined && !reply.refused) return reply;
      refusal = reply?.refused ?? refusal;
    }
    if (refusal !== undefined) throw refusalError(refusal);
    throw new ClusterError('serverUnreachable', 'no server can be reached');
  }

  /** Orders the servers round-robin to spread load, with unresponsive servers last. */
  #inTurn(): readonly ServerConnection[] {
    const { connections } = this.#directory;
    this.#turn = (this.#turn + 1) % connections.length;
    const all = [...connections.slice(this.#turn), ...connections.slice(0, this.#turn)];
    if (this.#silent.size === 0) return all;
    const nowMs = performance.now();
    const isSilent = ({ id }: ServerConnection): boolean => (this.#silent.get(id) ?? 0) > nowMs;
    return [...all.filter(one => !isSilent(one)), ...all.filter(isSilent)];
  }

  /**
   * Retries until the leader serves the request or the timeout expires. With `isChange`, an attempt
   * that got no response may have taken effect, so a timeout is reported as `outcomeUnknown`.
   */
  async askLeader<Reply extends { refused?: Refused | null }>(
    timeoutMs: number,
    ask: (connection: ServerConnection, attemptMs: number) => Promise<Reply>,
    { isChange = false } = {},
  ): Promise<Reply> {
    let mayHaveEffect = false;
    let obstacle: Refused | undefined;
    let hint = this.#hint() ?? this.#leader;
    const deadline = Date.now() + timeoutMs;
    await this.#directory.identify();
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = deadline - Date.now()) {
      const connection = await this.#finder.find(hint, leftMs);
      if (this.#directory.isClosed) break;
      const attemptMs = Math.min(attemptTimeoutMs, deadline - Date.now());
      if (connection === undefined || attemptMs <= 0) break;
      const reply = await ask(connection, attemptMs).catch((error: unknown) => {
        mayHaveEffect ||= isChange && wasSent(error);
        return undefined;
      });
      this.#leader = reply !== undefined && isOfLeader(reply) ? connection.id : undefined;
      hint = this.#leader;
      if (reply !== undefined && !reply.refused) return reply;
      obstacle = refusalForNow(reply) ?? obstacle;
      await wait(Math.min(pauseMs, leftMs));
    }
    const absence = this.#directory.isClosed ? closedError() : this.#finder.absence;
    throw noAnswer(mayHaveEffect, obstacle, absence);
  }
}

const isOfLeader = ({ refused }: { refused?: Refused | null }): boolean =>
  refused?.reason !== 'REFUSAL_NOT_LEADER';

/** Throws if the refusal is permanent. Otherwise returns the refusal to report on a timeout. */
function refusalForNow(reply: { refused?: Refused | null } | undefined): Refused | undefined {
  const refusal = reply?.refused ?? undefined;
  if (refusal !== undefined && !isForNow(refusal)) throw refusalError(refusal);
  return refusal?.reason === 'REFUSAL_NOT_LEADER' ? undefined : refusal;
}

function noAnswer(
  mayHaveEffect: boolean,
  obstacle: Refused | undefined,
  absence: ClusterError,
): ClusterError {
  if (mayHaveEffect) {
    const open = 'the leader did not confirm the change in time; it may still take effect';
    return new ClusterError('outcomeUnknown', open);
  }
  return obstacle === undefined ? absence : refusalError(obstacle);
}

/** A request may have reached the server unless the connection was never established. */
const wasSent = (error: unknown): boolean =>
  !/No connection established/.test((error as Partial<ServiceError> | undefined)?.details ?? '');

export const unreachableServer = (server: string): ClusterError =>
  new ClusterError('serverUnreachable', `the server ${server} cannot be reached`);

/**
 * Whether a retry may succeed. For example, a lagging leader will soon apply the required index.
 */
const isForNow = ({ reason }: Refused): boolean =>
  reason === 'REFUSAL_NOT_LEADER' ||
  reason === 'REFUSAL_TRANSFERRING' ||
  reason === 'REFUSAL_EMPTYING' ||
  reason === 'REFUSAL_TOO_STALE';

/** Whether the request reached a non-leader or a server of another cluster. */
export const isElsewhere = (refused: Refused | null | undefined): boolean =>
  refused?.reason === 'REFUSAL_NOT_LEADER' || refused?.reason === 'REFUSAL_WRONG_CLUSTER';

/** Maps refusal reasons to error codes. Unlisted reasons become `notUnderstood`. */
const refusalCodes: Readonly<Partial<Record<Refused['reason'], ClusterErrorCode>>> = {
  REFUSAL_NOT_LEADER: 'noLeader',
  REFUSAL_TRANSFERRING: 'noLeader',
  REFUSAL_EMPTYING: 'stillNeeded',
  REFUSAL_TOO_STALE: 'tooStale',
  REFUSAL_FORGOTTEN: 'forgotten',
  REFUSAL_FUTURE: 'future',
  REFUSAL_OVERLOADED: 'overloaded',
  REFUSAL_UNSAFE: 'unsafeChange',
  REFUSAL_NO_TRANSFER: 'cannotTransfer',
  REFUSAL_DISK_FULL: 'diskFull',
  REFUSAL_UNREADABLE: 'unreadable',
  REFUSAL_IDEMPOTENCY_FULL: 'idempotencyFull',
  REFUSAL_INTERNAL: 'responseFailed',
  REFUSAL_LEVEL: 'level',
  REFUSAL_TOO_LARGE: 'tooMuch',
  REFUSAL_WRONG_CLUSTER: 'refused',
};

export const refusalError = ({ reason, detail, oldest }: Refused): ClusterError =>
  new ClusterError(refusalCodes[reason] ?? 'notUnderstood', detail, {
    // The value comes from the network, so ignore it unless it is a valid integer.
    oldest: Number.isSafeInteger(oldest) ? oldest : undefined,
  });
