import type { ServiceError } from '@grpc/grpc-js';
import { ClusterError, type ClusterErrorCode } from '../../common/errors/cluster-error.ts';
import { createLossError } from '../../common/errors/journal-loss.ts';
import { Backoff, failoverBackoff } from '../../common/platform/backoff.ts';
import { system, wait } from '../../common/platform/system.ts';
import type { Refused__Output as Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { tlsRequiredMessage } from '../../transport/grpc/tls-required.ts';
import { isDenial } from '../../transport/wire/access.ts';
import { LeaderFinder } from './leader-finder.ts';
import type { ReadNeed } from './nearest-servers.ts';
import { appendCause, closedError } from './no-leader-error.ts';
import type { ServerConnection } from './server-connection.ts';
import type { ServerDirectory } from './server-directory.ts';

export const attemptTimeoutMs = 1000;

/** Sends a request to one server, or with retries to any server or to the leader. */
export class ServerCalls {
  readonly #directory: ServerDirectory;
  readonly #leaderFinder: LeaderFinder;
  /** The server that most recently responded as leader. */
  #leader: string | undefined;
  readonly #getLeaderHint: () => string | undefined;

  /** `hint` returns the ID of the last known leader, which is tried before searching for one. */
  constructor(
    directory: ServerDirectory,
    finder = new LeaderFinder(directory),
    hint: () => string | undefined = () => undefined,
  ) {
    this.#directory = directory;
    this.#leaderFinder = finder;
    this.#getLeaderHint = hint;
  }

  async callServer<Reply extends { refused?: Refused | null }>(
    server: string,
    send: (connection: ServerConnection) => Promise<Reply>,
  ): Promise<Reply> {
    const connection = this.#directory.get(server);
    if (connection === undefined) {
      const knownIds = this.#directory.connections.map(({ id }) => id).join(', ');
      throw new ClusterError('unknownServer', `there is no server "${server}", only ${knownIds}`);
    }
    await this.#directory.identify();
    const reply = await send(connection).catch(() => undefined);
    if (reply === undefined) throw unreachableError(server, connection.connectFailure);
    if (reply.refused) throw refusalError(reply.refused);
    return reply;
  }

  /**
   * Tries each server, nearest first, until one serves the request. The first server that
   * did not respond in time then gets the rest of the timeout.
   */
  async callAny<Reply extends { refused?: Refused | null }>(
    timeoutMs: number,
    send: (connection: ServerConnection, attemptLimitMs: number) => Promise<Reply>,
  ): Promise<Reply> {
    const deadline = getWholeMs() + timeoutMs;
    await this.#directory.identify();
    let refusal: Refused | undefined;
    const servers = this.#directory.nearest.list('any');
    const attempts = [...servers];
    for (const [index, connection] of attempts.entries()) {
      const remainingMs = deadline - getWholeMs();
      if (remainingMs <= 0) break;
      const attemptLimitMs = limitAttempt(remainingMs, servers.length - 1 - index);
      const sentAtMs = getWholeMs();
      const reply = await send(connection, attemptLimitMs).catch(() => undefined);
      const mayRepeat = attempts.length === servers.length;
      if (mayRepeat && hasWaitedSince(sentAtMs, attemptLimitMs)) attempts.push(connection);
      this.#directory.nearest.recordRead(connection, reply !== undefined);
      if (reply !== undefined && !reply.refused) return reply;
      refusal = reply?.refused ?? refusal;
      if (isDenial(refusal)) break;
    }
    if (refusal !== undefined) throw refusalError(refusal);
    throw new ClusterError(
      'serverUnreachable',
      appendCause('no server can be reached', this.#directory.connectFailure),
    );
  }

  /** Returns a server with current data that is clearly nearer than the last known leader. */
  findNearerThanLeader(need?: ReadNeed): string | undefined {
    return this.#directory.nearest.findNearerThan(this.#getLeaderHint() ?? this.#leader, need)?.id;
  }

  /** Makes one attempt at a server in place of the leader. One that is silent or behind is avoided. */
  async callInsteadOfLeader<Reply extends { refused?: Refused | null }>(
    server: string,
    send: (connection: ServerConnection) => Promise<Reply>,
  ): Promise<Reply> {
    const { nearest } = this.#directory;
    return await this.callServer(server, async connection => {
      const reply = await send(connection).catch((error: unknown) => {
        nearest.recordRead(connection, false);
        throw error;
      });
      if (reply.refused?.reason === 'REFUSAL_TOO_STALE') nearest.recordLag(connection);
      return reply;
    });
  }

  /** The ID of the cluster that requests now go to. */
  get clusterId(): string {
    return this.#directory.cluster.clusterId;
  }

  /** The IDs of all servers, nearest first. */
  listServers(): string[] {
    return this.#directory.nearest.list('current').map(({ id }) => id);
  }

  /**
   * Retries until the leader serves the request or the timeout expires. With `isChange`, an attempt
   * that got no response may have taken effect, so a timeout is reported as `outcomeUnknown`.
   * A server that still leads after such an attempt is slow, and gets the rest of the timeout.
   */
  async callLeader<Reply extends { refused?: Refused | null }>(
    timeoutMs: number,
    send: (connection: ServerConnection, attemptMs: number) => Promise<Reply>,
    { isChange = false } = {},
  ): Promise<Reply> {
    const backoff = new Backoff(failoverBackoff);
    let mayHaveEffect = false;
    let lastRefusal: Refused | undefined;
    const limits = new AttemptLimits(this.#leaderFinder);
    let leaderHint = this.#getLeaderHint() ?? this.#leader;
    const deadline = getWholeMs() + timeoutMs;
    if (!this.#directory.isIdentified) await this.#directory.identify();
    for (let remainingMs = timeoutMs; remainingMs > 0; remainingMs = deadline - getWholeMs()) {
      const connection =
        this.#directory.get(leaderHint) ?? (await this.#leaderFinder.find(undefined, remainingMs));
      if (this.#directory.isClosed) break;
      const attemptMs = Math.min(limits.getMs(connection), deadline - getWholeMs());
      if (connection === undefined || attemptMs <= 0) break;
      const sentAtMs = getWholeMs();
      const reply = await send(connection, attemptMs).catch((error: unknown) => {
        mayHaveEffect ||= isChange && wasSent(error);
        return undefined;
      });
      this.#leader = isFromLeader(reply) ? connection.id : undefined;
      leaderHint = this.#leader;
      if (reply !== undefined && !reply.refused) return reply;
      const hasWaited = hasWaitedSince(sentAtMs, attemptMs);
      limits.record(connection, hasWaited);
      lastRefusal = requireRetryable(reply, mayHaveEffect, hasWaited) ?? lastRefusal;
      await wait(Math.min(backoff.nextMs(), remainingMs));
    }
    throw timeoutError(mayHaveEffect, lastRefusal, this.#noResponseError);
  }

  get #noResponseError(): ClusterError {
    return this.#directory.isClosed ? closedError() : this.#leaderFinder.noLeaderError;
  }
}

/** The time limits of the attempts of one call to the leader. */
class AttemptLimits {
  readonly #finder: LeaderFinder;
  readonly #slowServers: string[] = [];

  constructor(finder: LeaderFinder) {
    this.#finder = finder;
  }

  getMs(server: ServerConnection | undefined): number {
    const stillLeads = this.#slowServers.some(
      id => id === server?.id && id === this.#finder.leader,
    );
    return stillLeads ? Number.POSITIVE_INFINITY : attemptTimeoutMs;
  }

  record({ id }: ServerConnection, hasWaited: boolean): void {
    if (hasWaited) this.#slowServers.push(id);
  }
}

/** Time limits are whole milliseconds, because they appear in errors. */
const getWholeMs = (): number => Math.floor(system.now());

/** Leaves time for the servers that follow. `laterCount` is negative for a repeated attempt. */
function limitAttempt(remainingMs: number, laterCount: number): number {
  if (laterCount < 0) return remainingMs;
  return Math.min(attemptTimeoutMs, laterCount === 0 ? remainingMs : remainingMs / 2);
}

const hasWaitedSince = (sentAtMs: number, attemptMs: number): boolean =>
  2 * (getWholeMs() - sentAtMs) >= attemptMs;

const isFromLeader = (reply: { refused?: Refused | null } | undefined): boolean =>
  reply !== undefined &&
  !isWrongServer(reply.refused) &&
  reply.refused?.reason !== 'REFUSAL_UNVERIFIED';

/** Throws if the refusal is permanent. Otherwise returns the refusal to report on a timeout. */
function requireRetryable(
  reply: { refused?: Refused | null } | undefined,
  mayHaveEffect: boolean,
  hasWaited: boolean,
): Refused | undefined {
  const refusal = reply?.refused ?? undefined;
  if (mayHaveEffect && isDenial(refusal)) {
    throw new ClusterError(
      'outcomeUnknown',
      `${refusal?.detail}; an earlier attempt may still take effect`,
    );
  }
  // A server lets a read wait for memory only for one attempt, but the caller may have longer.
  if (hasWaited && refusal?.reason === 'REFUSAL_OVERLOADED') return refusal;
  if (refusal !== undefined && !isRetryable(refusal)) throw refusalError(refusal);
  return refusal?.reason === 'REFUSAL_NOT_LEADER' ? undefined : refusal;
}

function timeoutError(
  mayHaveEffect: boolean,
  lastRefusal: Refused | undefined,
  fallbackError: ClusterError,
): ClusterError {
  if (mayHaveEffect) {
    const message = 'the leader did not confirm the change in time; it may still take effect';
    return new ClusterError('outcomeUnknown', message);
  }
  return lastRefusal === undefined ? fallbackError : refusalError(lastRefusal);
}

/** A request may have reached the server unless the connection was never established. */
function wasSent(error: unknown): boolean {
  const details = (error as Partial<ServiceError> | undefined)?.details ?? '';
  return details !== tlsRequiredMessage && !/No connection established/.test(details);
}

export const unreachableError = (server: string, cause?: string): ClusterError =>
  new ClusterError(
    'serverUnreachable',
    appendCause(`the server ${server} cannot be reached`, cause),
  );

/**
 * Whether a retry may succeed. For example, a lagging leader will soon apply the required index.
 */
const isRetryable = (refused: Refused): boolean =>
  isWrongServer(refused) ||
  refused.reason === 'REFUSAL_TRANSFERRING' ||
  refused.reason === 'REFUSAL_EMPTYING' ||
  refused.reason === 'REFUSAL_VERIFYING' ||
  refused.reason === 'REFUSAL_UNVERIFIED' ||
  refused.reason === 'REFUSAL_TOO_STALE';

/** Whether the request reached a non-leader or a server of another cluster. */
export const isWrongServer = (refused: Refused | null | undefined): boolean =>
  refused?.reason === 'REFUSAL_NOT_LEADER' || refused?.reason === 'REFUSAL_WRONG_CLUSTER';

/** Maps refusal reasons to error codes. Unlisted reasons become `notUnderstood`. */
const refusalCodes: Readonly<Partial<Record<Refused['reason'], ClusterErrorCode>>> = {
  REFUSAL_NOT_LEADER: 'noLeader',
  REFUSAL_TRANSFERRING: 'noLeader',
  REFUSAL_EMPTYING: 'stillNeeded',
  REFUSAL_VERIFYING: 'verifying',
  REFUSAL_TOO_STALE: 'tooStale',
  REFUSAL_FORGOTTEN: 'forgotten',
  REFUSAL_RESTORED: 'restored',
  REFUSAL_FUTURE: 'future',
  REFUSAL_OVERLOADED: 'overloaded',
  REFUSAL_UNSAFE: 'unsafeChange',
  REFUSAL_NO_TRANSFER: 'cannotTransfer',
  REFUSAL_DISK_FULL: 'diskFull',
  REFUSAL_UNREADABLE: 'unreadable',
  REFUSAL_IDEMPOTENCY_FULL: 'idempotencyFull',
  REFUSAL_INTERNAL: 'responseFailed',
  REFUSAL_LEVEL: 'level',
  REFUSAL_UNAUTHENTICATED: 'unauthenticated',
  REFUSAL_PERMISSION_DENIED: 'permissionDenied',
  REFUSAL_UNVERIFIED: 'noLeader',
  REFUSAL_TOO_LARGE: 'tooMuch',
  REFUSAL_WRONG_CLUSTER: 'refused',
};

export function refusalError({ reason, detail, options = [], ...refused }: Refused): ClusterError {
  // The value comes from the network, so ignore it unless it is a valid integer.
  const oldest = Number.isSafeInteger(refused.oldest) ? refused.oldest : undefined;
  const code = refusalCodes[reason] ?? 'notUnderstood';
  return code === 'forgotten'
    ? createLossError({ problem: detail, options }, oldest)
    : new ClusterError(code, detail, { oldest });
}
