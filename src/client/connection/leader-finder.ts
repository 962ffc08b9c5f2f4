import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import type { DescribeServerReply__Output as DescribeReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import { readFact } from '../../transport/wire/fact.ts';
import { absenceError, type Search } from './no-leader-error.ts';
import type { ServerConnection } from './server-connection.ts';
import type { ServerDirectory } from './server-directory.ts';

/** Timeout of the first search, which does not wait for an election. */
const patienceMs = 300;
/**
 * Extra wait after a server claims leadership, in case it is deposed and its successor responds.
 */
const successorMs = 20;
/** Minimum time for which a server holds a repeated probe open, in case it wins an election. */
const electionMs = 500;
/** Time allowed for the response after that long poll ends. */
const lateMs = 100;
/**
 * Exponential backoff between searches. Without it, probes from thousands of clients could keep the
 * servers too busy to elect a leader.
 */
const pauseMs = { first: 50, growth: 1.25, most: 1000 };
/** The backoff resets after this long without a search. */
const quietMs = 5000;

type Answer = {
  readonly connection: ServerConnection;
  /** The term in which the server claims to be leader; undefined if it is not the leader. */
  readonly leadsTerm: number | undefined;
  /** The server belongs to a bootstrapped cluster. */
  readonly isFounded: boolean;
};

/**
 * Leader discovery, shared by all requests of a client. It trusts only a server's claim about
 * itself, because followers keep naming a frozen or partitioned leader until the next election.
 */
export class LeaderFinder {
  readonly #directory: ServerDirectory;
  #search: Promise<ServerConnection | undefined> | undefined;
  /** Number of searches since the backoff was reset. */
  #searchCount = 0;
  #searchedAtMs = Number.NEGATIVE_INFINITY;
  #turn = 0;
  #seen: Search | undefined;

  constructor(directory: ServerDirectory) {
    this.#directory = directory;
  }

  /** The leader found by the last search. */
  get leader(): string | undefined {
    return this.#seen?.leader;
  }

  /** The error for a request that no leader served, based on the last search. */
  get absence(): ClusterError {
    return absenceError(this.#seen);
  }

  /**
   * Returns the connection to `successor` if it is known, or else to the leader with the highest
   * term. Without a leader, returns another server, whose refusal will give the reason. Returns
   * undefined only if there are no servers or the search exceeds `remainingMs`.
   */
  find(successor?: string, leftMs?: number): Promise<ServerConnection | undefined> {
    const named = this.#directory.connections.find(({ id }) => id === successor);
    if (named !== undefined) return Promise.resolve(named);
    this.#search ??= this.#run().finally(() => {
      this.#search = undefined;
    });
    if (leftMs === undefined) return this.#search;
    return Promise.race([this.#search, wait(leftMs, undefined, { ref: false })]);
  }

  async #run(): Promise<ServerConnection | undefined> {
    const { connections } = this.#directory;
    const answers = await askAll(connections, this.#pauseMs());
    const [leader] = answers
      .filter(({ leadsTerm }) => leadsTerm !== undefined)
      .sort((a, b) => (b.leadsTerm ?? 0) - (a.leadsTerm ?? 0));
    const heard = answers.map(({ connection }) => connection.id);
    const silent = connections.map(({ id }) => id).filter(id => !heard.includes(id));
    const isFounded = answers.some(answer => answer.isFounded);
    this.#seen = { leader: leader?.connection.id, heard, silent, isFounded };
    if (leader !== undefined) {
      this.#searchCount = 0;
      return leader.connection;
    }
    const alive = answers.map(({ connection }) => connection);
    const others = alive.length > 0 ? alive : connections;
    this.#turn += 1;
    return others[this.#turn % others.length];
  }

  /** Advances the backoff and returns the minimum duration of this search; 0 for the first. */
  #pauseMs(): number {
    const nowMs = performance.now();
    if (nowMs - this.#searchedAtMs > quietMs) this.#searchCount = 0;
    this.#searchCount += 1;
    this.#searchedAtMs = nowMs;
    if (this.#searchCount === 1) return 0;
    const { first, growth, most } = pauseMs;
    // Jitter spreads out clients that lost the same leader.
    return Math.min(most, first * growth ** (this.#searchCount - 2)) * (0.5 + Math.random() / 2);
  }
}

/**
 * Probes all servers. Resolves shortly after one claims leadership, or else after at least
 * `atLeastMs`. Repeated probes are long polls, so an election winner responds immediately.
 */
function askAll(
  connections: readonly ServerConnection[],
  atLeastMs: number,
): Promise<readonly Answer[]> {
  const leadsWithinMs = atLeastMs === 0 ? 0 : Math.max(electionMs, atLeastMs);
  const timeoutMs = leadsWithinMs === 0 ? patienceMs : leadsWithinMs + lateMs;
  return new Promise(resolve => {
    const answers: Answer[] = [];
    const finish = (): void => resolve(answers);
    const timers = [setTimeout(finish, timeoutMs)];
    const options = { isBrief: true, leadsWithinMs };
    const asked = connections.map(async connection => {
      const reply = await connection.describe(timeoutMs, options);
      const leadsTerm = termLed(reply);
      const isFounded = Boolean(reply.description?.config);
      answers.push({ connection, leadsTerm, isFounded });
      if (leadsTerm !== undefined) timers.push(setTimeout(finish, successorMs));
    });
    Promise.allSettled([...asked, wait(atLeastMs)])
      .finally(() => {
        for (const timer of timers) clearTimeout(timer);
      })
      .then(finish, finish);
  });
}

/** Returns the server's term if it is leader. Older servers report this only in their own fact. */
function termLed({ description }: DescribeReply): number | undefined {
  const [own] = description?.facts ?? [];
  if (own === undefined || description?.leadsTerm !== undefined) return description?.leadsTerm;
  const { role, term } = readFact(own.fact);
  return role === 'leader' ? term : undefined;
}
