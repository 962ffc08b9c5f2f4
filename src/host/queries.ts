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
  /** The answer shows everything up to this entry of the log. */
  readonly minIndex: number;
  /** So long whoever asks waits for that entry to be applied. */
  readonly waitMaxMs?: number;
};

export type QueryReply<Name extends QueryName> =
  | {
      readonly answer: QueryAnswer<Name>;
      readonly warrant: Warrant;
      /** It shows everything up to this entry of the log, and nothing behind it. */
      readonly index: number;
    }
  | { readonly answer: undefined; readonly refused: HostRefusal };

/** It is on its way through the log, or was lost there: who asks again, is told. */
class Undecided extends Error {
  override readonly name = 'Undecided';
}

type QueryContext = HostContext & {
  readonly archive: Archive;
  readonly leases: LeaseKeeper;
  readonly nodeLease: NodeLease;
  readonly nodeKeeper: NodeKeeper;
};

const tooLate: HostRefusal = {
  reason: 'tooStale',
  detail: 'to read the data from the disk has taken longer than they may be old',
};

/** Reads of the machines: each waits for what it may rest on, and is then answered once. */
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
      // Files are read after the gate has looked at the age of the data.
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

  /** What the read has found is taken at the moment that the gate has chosen. */
  #read<T>(
    demand: ConsistencyDemand,
    read: () => T,
  ): Promise<{ readonly value: T; readonly warrant: Warrant } | { readonly refused: HostRefusal }> {
    return new Promise(resolve => {
      this.#gate.read(demand, read, resolve);
    });
  }

  /** Executed when it may be; what it has found, or why not, is told by the function. */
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
   * Nobody is told that a lease is over before the log has ended it: if the entry is lost with this
   * leader, the next one gives the lease more time, and its holder would have let go of it.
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
        // Of one whose end is not even in the log yet, nor counted here any more, nothing is known.
        if (!isPassed || !this.#context.leases.isOver(lease)) {
          throw new Undecided(`it is not decided whether the lease ${lease} is over`);
        }
      }
      return { leases: kept };
    };
  }

  /** List and lease are of one moment: what was taken away is not kept alive by a later lease. */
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

  /** What a query may know beside the state. */
  view(): QueryView {
    const { nowMs, wallMs } = logClockNow(this.#context);
    return {
      nowMs,
      wallMs,
      leaseRemainingMs: lease => this.#context.leases.remainingMs(lease),
    };
  }

  /** Objects that are there now; they never change, so they may be read later. */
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
 * Deadlines are kept by whoever leads: one that leads no more, or never did, would let a holder
 * rely on what the leader does not know of. So nothing less than a proof will do.
 */
function warranted(name: QueryName, demand: ConsistencyDemand): ConsistencyDemand {
  // The proof is what it is about: whoever gives it says how loaded he is.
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
