import { QueryRefused, type QueryView } from '../machines/contract/machine.ts';
import { answerQuery } from '../machines/runtime/query.ts';
import type { QueryAnswer, QueryFields, QueryName } from '../machines/runtime/registry.ts';
import { dutiesOf } from '../machines/services/queries.ts';
import { type ServicesState, servicesSlot } from '../machines/services/state.ts';
import type { Archive } from './core/environment.ts';
import type { HostContext } from './core/host-context.ts';
import { firstKeptSeq, journalOf, readJournal, UnreadableObjects } from './core/journal-reader.ts';
import { logClockNow } from './core/log-time.ts';
import { type ConsistencyDemand, ReadGate, type Warrant } from './core/read-barrier.ts';
import { type HostRefusal, isBehind, ofMachine } from './core/rejection.ts';
import { Upgrading, upgradeSentence } from './core/upgrading.ts';
import type { LeaseKeeper } from './leases/lease-manager.ts';
import type { NodeLease } from './services/node-lease.ts';
import type { NodeKeeper } from './services/node-monitor.ts';

export type QueryDemand = ConsistencyDemand & {
  /** The result must reflect all log entries up to this index. */
  readonly minIndex: number;
  /** How long to wait for `minIndex` to be applied. The default and maximum is 10 seconds. */
  readonly waitMaxMs?: number;
};

export type QueryReply<Name extends QueryName> =
  | {
      readonly answer: QueryAnswer<Name>;
      readonly warrant: Warrant;
      /** The applied index at which the result was read. */
      readonly index: number;
    }
  | { readonly answer: undefined; readonly refused: HostRefusal };

/** Thrown when a result depends on an entry that is in flight or lost. The client retries. */
class Undecided extends Error {
  override readonly name = 'UndecidedError';
}

type QueryContext = HostContext & {
  readonly archive: Archive;
  readonly leases: LeaseKeeper;
  readonly nodeLease: NodeLease;
  readonly nodeKeeper: NodeKeeper;
};

const tooLate: HostRefusal = {
  reason: 'tooStale',
  detail: 'the data exceeded the maximum staleness while it was being read from disk',
};

/** Executes state machine queries at the requested consistency level. */
export class Queries {
  readonly #context: QueryContext;
  readonly #gate: ReadGate;

  constructor(context: QueryContext) {
    this.#context = context;
    this.#gate = new ReadGate(context);
  }

  async ask<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
    demand: QueryDemand,
  ): Promise<QueryReply<Name>> {
    const askedAtMs = this.#context.host.now();
    if (!(await this.#hasApplied(demand.minIndex, demand.waitMaxMs))) {
      const { appliedIndex } = this.#context.applyLoop.state;
      return { answer: undefined, refused: isBehind(demand.minIndex, appliedIndex) };
    }
    const read = await this.#read(warranted(name, demand), () => ({
      index: this.#context.applyLoop.state.appliedIndex,
      answer: this.#answer(name, query, askedAtMs),
    }));
    if ('refused' in read) return { answer: undefined, refused: read.refused };
    const readAtMs = this.#context.host.now();
    const { warrant } = read;
    const { index, answer } = read.value;
    try {
      const found = (await answer()) as QueryAnswer<Name>;
      if (warrant.staleMs === undefined) return { answer: found, warrant, index };
      // Disk reads happen after the read barrier has checked staleness, so check it again.
      const staleMs = warrant.staleMs + this.#context.host.now() - readAtMs;
      if (staleMs > demand.maxStalenessMs) return { answer: undefined, refused: tooLate };
      return { answer: found, warrant: { ...warrant, staleMs }, index };
    } catch (error) {
      return { answer: undefined, refused: refusalOf(error) };
    }
  }

  #hasApplied(index: number, waitMaxMs?: number): Promise<boolean> {
    const { requests, applyLoop } = this.#context;
    return new Promise(resolve => {
      requests.whenApplied(index, applyLoop.state.appliedIndex, resolve, waitMaxMs);
    });
  }

  /** Runs `read` at the moment that the read barrier allows it. */
  #read<T>(
    demand: ConsistencyDemand,
    read: () => T,
  ): Promise<{ readonly value: T; readonly warrant: Warrant } | { readonly refused: HostRefusal }> {
    return new Promise(resolve => {
      this.#gate.read(demand, read, resolve);
    });
  }

  /** Executes the query now, and returns a function that yields its result or throws its error. */
  #answer<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
    askedAtMs: number,
  ): () => unknown {
    const notYet = upgradeSentence(this.#context);
    if (notYet !== undefined) {
      return () => {
        throw new Upgrading(notYet);
      };
    }
    if (name === 'journal.entries') {
      return this.#entries(query as QueryFields<'journal.entries'>);
    }
    if (name === 'services.duties') {
      const duties = this.#duties(query as QueryFields<'services.duties'>);
      return () => duties;
    }
    if (name === 'services.ballot') {
      const { nodeKeeper } = this.#context;
      return () => nodeKeeper.sayNow().then(() => ({}));
    }
    if (name === 'leases.keepAlive') {
      return this.#keepAlive(query as QueryFields<'leases.keepAlive'>, askedAtMs);
    }
    try {
      const { states } = this.#context.applyLoop.state;
      const answer = answerQuery(states, name, query, this.view());
      return () => answer;
    } catch (error) {
      return () => {
        throw error;
      };
    }
  }

  /**
   * Reports a lease as expired only after the expiry is applied. If that entry were lost in a
   * leader change, the lease would live on although its holder had already abandoned it.
   */
  #keepAlive({ leases }: QueryFields<'leases.keepAlive'>, askedAtMs: number) {
    const kept = this.#context.leases.keepAlive(leases, askedAtMs);
    const replicated = this.#context.leases.replicate(kept);
    const over = kept
      .filter(({ ttlMs }) => ttlMs === 0)
      .map(({ lease }) => ({ lease, endsAt: this.#context.leases.endingAt(lease) }));
    return async (): Promise<QueryAnswer<'leases.keepAlive'>> => {
      if (replicated !== undefined && !(await replicated)) {
        throw new Undecided('the leader could not replicate the keep-alive; try again');
      }
      for (const { lease, endsAt } of over) {
        const isPassed = endsAt === undefined || (await this.#hasApplied(endsAt));
        // A lease that is no longer tracked but still in the replicated state has an unknown
        // outcome.
        if (!isPassed || !this.#context.leases.isOver(lease)) {
          throw new Undecided(`the expiry of lease ${lease} is not committed yet; try again`);
        }
      }
      return { leases: kept };
    };
  }

  /**
   * Reads a node's assignments and its lease together, so that a newer lease cannot keep an
   * instance running that has since been reassigned.
   */
  #duties({ node, standing }: QueryFields<'services.duties'>): QueryAnswer<'services.duties'> {
    const { applyLoop, host } = this.#context;
    const state = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const isHere = host.view().identity.id === node;
    if (isHere) this.#context.nodeLease.say(standing);
    return {
      duties: isHere ? dutiesOf(state, node) : [],
      leaseMs: isHere ? this.#context.nodeLease.remainingMs() : 0,
      changes: state.changes,
    };
  }

  /** Returns the unreplicated inputs of a query: the current time and the remaining lease times. */
  view(): QueryView {
    const { nowMs, wallMs } = logClockNow(this.#context);
    return {
      nowMs,
      wallMs,
      leaseRemainingMs: lease => this.#context.leases.remainingMs(lease),
    };
  }

  /**
   * Fixes the range now and reads it later, which is safe because journal entries are immutable.
   */
  #entries({ from, limit }: QueryFields<'journal.entries'>) {
    const { applyLoop, log, archive, timers } = this.#context;
    const { state } = applyLoop;
    const { lastSeq } = journalOf(state);
    const range = { from, limit, throughSeq: lastSeq };
    return async (): Promise<QueryAnswer<'journal.entries'>> => ({
      entries: await readJournal({ state, log, archive, timers }, range),
      lastSeq,
      firstKept: firstKeptSeq({ archive }),
    });
  }
}

/**
 * Raises the consistency of queries that need proof of leadership. Only the leader tracks lease
 * deadlines, so a keep-alive confirmed by any other server would promise time that does not count.
 */
function warranted(name: QueryName, demand: ConsistencyDemand): ConsistencyDemand {
  // The quorum round is the purpose of this query: its responses carry each member's load.
  if (name === 'services.ballot') return { ...demand, consistency: 'quorum' };
  const isOfLeader = demand.consistency === 'lease' || demand.consistency === 'quorum';
  if (name !== 'leases.keepAlive' || isOfLeader) return demand;
  return { ...demand, consistency: 'lease' };
}

function refusalOf(error: unknown): HostRefusal {
  if (error instanceof QueryRefused) return ofMachine(error);
  if (error instanceof UnreadableObjects) return { reason: 'unreadable', detail: error.message };
  if (error instanceof Undecided) return { reason: 'notLeader', detail: error.message };
  if (error instanceof Upgrading) return { reason: 'level', detail: error.message };
  throw error;
}
