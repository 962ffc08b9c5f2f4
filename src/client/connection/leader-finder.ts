import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import type { DescribeServerReply__Output as DescribeReply } from '../../transport/generated/gossipraft/DescribeServerReply.ts';
import { readFact } from '../../transport/wire/fact.ts';
import { absenceError, type Search } from './no-leader-error.ts';
import type { ServerConnection } from './server-connection.ts';
import type { ServerDirectory } from './server-directory.ts';

/** Nobody waits longer for servers that are silent. */
const patienceMs = 300;
/** A deposed leader may not know it yet: so long after it, its successor may still speak up. */
const successorMs = 20;
/** So long servers wait for their election before they say that they do not lead. */
const electionMs = 500;
/** Whoever has not said it so long after that is silent: the next search shall not wait for it. */
const lateMs = 100;
/**
 * A search takes at least so long, growing: thousands of clients may look for a leader at once, and
 * servers that are busy with their questions elect none.
 */
const pauseMs = { first: 50, growth: 1.25, most: 1000 };
/** Whoever has not searched for so long begins at once again. */
const quietMs = 5000;

type Answer = {
  readonly connection: ServerConnection;
  /** In which it leads, as it says itself; undefined: it does not lead. */
  readonly leadsTerm: number | undefined;
  /** It belongs to a cluster. */
  readonly isFounded: boolean;
};

/**
 * Finds the leader, for all who need it at a client. Only what a server says of itself counts:
 * others go on naming a leader that is frozen or cut off until they have elected the next one.
 */
export class LeaderFinder {
  readonly #directory: ServerDirectory;
  #search: Promise<ServerConnection | undefined> | undefined;
  /** Since it was quiet, or there was a leader. */
  #searchCount = 0;
  #searchedAtMs = Number.NEGATIVE_INFINITY;
  #turn = 0;
  #seen: Search | undefined;

  constructor(directory: ServerDirectory) {
    this.#directory = directory;
  }

  /** Who said in the last search that it leads. */
  get leader(): string | undefined {
    return this.#seen?.leader;
  }

  /** Why nobody has done what only a leader can do, as the last search has shown. */
  get absence(): ClusterError {
    return absenceError(this.#seen);
  }

  /**
   * The server that leads the newest term, or the one that whoever led before has named as its
   * successor. If there is none, one of those that have answered: it will say why it takes nothing.
   * Undefined only when there are no servers, or when none was found in `leftMs`.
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

  /** The first search waits for nothing. */
  #pauseMs(): number {
    const nowMs = performance.now();
    if (nowMs - this.#searchedAtMs > quietMs) this.#searchCount = 0;
    this.#searchCount += 1;
    this.#searchedAtMs = nowMs;
    if (this.#searchCount === 1) return 0;
    const { first, growth, most } = pauseMs;
    // Of many that have lost the same leader, each comes in a moment of its own.
    return Math.min(most, first * growth ** (this.#searchCount - 2)) * (0.5 + Math.random() / 2);
  }
}

/**
 * Resolves with those that have answered when no other one is worth waiting for: at once when one
 * leads, else not before the pause is over. Meanwhile they wait for their election.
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

/** Old servers answer with all that they know, their own fact first. */
function termLed({ description }: DescribeReply): number | undefined {
  const [own] = description?.facts ?? [];
  if (own === undefined || description?.leadsTerm !== undefined) return description?.leadsTerm;
  const { role, term } = readFact(own.fact);
  return role === 'leader' ? term : undefined;
}
