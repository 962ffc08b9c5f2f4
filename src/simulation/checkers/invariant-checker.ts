import { assert } from '../../common/assert.ts';
import {
  holds,
  type Landmarks,
  landmarksOf,
  regressionsBetween,
  termAt,
  violationsOf,
} from '../../consensus/invariants.ts';
import { compareConfigIds, comparePositions, noPosition } from '../../consensus/state/position.ts';
import { isMember, quorumSize, votersOf } from '../../consensus/state/quorum.ts';
import type { Replica } from '../../consensus/state/replica.ts';
import type {
  Config,
  ConfigId,
  DirectoryId,
  Entry,
  Fact,
  Member,
  NodeId,
  Position,
} from '../../consensus/state/types.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import { demand } from '../core/failure.ts';
import { KeyHistory } from '../linearizability/key-history.ts';
import { StoreHistory } from '../linearizability/store-history.ts';
import { itemsText } from '../models/model-log.ts';
import { type DurableState, demandDurable } from './durability-checker.ts';
import { Chronicle } from './state-checker.ts';

/** A server's internal state, exposed to the invariant checker. */
export type Witness = DurableState & {
  readonly id: NodeId;
  /** Undefined while the server is down. */
  readonly replica: Replica | undefined;
  readonly life: number;
  readonly directoryId: DirectoryId;
  readonly isRecovering: boolean;
  entryAt(index: number): Entry | undefined;
};

/** The journal range and log position with which a batch was acknowledged to a client. */
export type Placement = {
  readonly batchId: string;
  readonly first: number;
  readonly last: number;
  readonly term: number;
  readonly index: number;
};

type Place = { readonly term: number; readonly index: number };

type Origin = { readonly entry: Entry; readonly previousTerm: number; readonly atMs: number };

/** Compares entries by value, because a receiver copies payloads that share a buffer. */
const isCopy = (a: Entry, b: Entry): boolean =>
  a === b ||
  (a.kind === b.kind && a.wallMs === b.wallMs && Buffer.compare(a.payload, b.payload) === 0);

/**
 * Observes every step of every server and checks the cluster-wide invariants in
 * docs/internals/protocol.md.
 */
export class Oracle {
  readonly #leaders = new Map<number, NodeId>();
  readonly #votes = new Map<string, NodeId>();
  readonly #origins = new Map<string, Origin>();
  /** The committed log, never compacted. Element 0 is the entry at index 1. */
  readonly #committed: Entry[] = [];
  #lastCommitted: Position = noPosition;
  readonly #landmarks = new Map<NodeId, { life: number; landmarks: Landmarks }>();
  readonly #checkedCommit = new Map<NodeId, { life: number; index: number }>();
  /** The voters at the time each entry was committed, by log index. */
  readonly #votersOf: (readonly Member[])[] = [];
  readonly #configs = new Map<string, string>();
  readonly #seenConfigs = new WeakSet<Config>();
  /** Data directories of removed members, each with the configuration that excluded it. */
  readonly #departed = new Map<DirectoryId, ConfigId>();
  #lastAckedSeq = 0;
  #witnesses: readonly Witness[] = [];
  readonly acked = new Map<string, Placement>();
  readonly keys = new KeyHistory();
  readonly store: StoreHistory;
  readonly chronicle: Chronicle;
  readonly #now: () => number;

  constructor(now: () => number, clockDrift: number) {
    this.#now = now;
    this.chronicle = new Chronicle(clockDrift);
    this.store = new StoreHistory(now, clockDrift);
  }

  get committedCount(): number {
    return this.#committed.length;
  }

  get lastAckedSeq(): number {
    return this.#lastAckedSeq;
  }

  /** Registers the servers whose disks the majority checks inspect. */
  watch(witnesses: readonly Witness[]): void {
    this.#witnesses = witnesses;
  }

  /** Checks the invariants after a server has processed an event. */
  stepped(witness: Witness): void {
    const { replica, id, life } = witness;
    if (replica === undefined) return;
    const [violation] = violationsOf(replica);
    demand(violation === undefined, `${id}: ${violation}`);
    const landmarks = landmarksOf(replica);
    const before = this.#landmarks.get(id);
    if (before?.life === life) {
      const [regression] = regressionsBetween(before.landmarks, landmarks);
      demand(regression === undefined, `${id}: ${regression}`);
      const isNewLeader =
        before.landmarks.role !== 'leader' || before.landmarks.term < replica.term;
      if (replica.role === 'leader' && isNewLeader) this.#elected(replica);
    } else if (replica.role === 'leader') this.#elected(replica);
    this.#landmarks.set(id, { life, landmarks });
    if (replica.config !== undefined) {
      this.#checkConfig(replica.config);
      this.#noteReturn(witness, replica.config);
    }
    this.#checkCommit(witness, replica);
  }

  /** Checks that a configuration ID always denotes the same members (I12). */
  #checkConfig(config: Config): void {
    if (this.#seenConfigs.has(config)) return;
    this.#seenConfigs.add(config);
    const { id, members } = config;
    // Term 0 is exempt: a server that loses its disk before any peer has joined bootstraps again.
    if (id.term === 0) return;
    const key = `${id.term} ${id.version}`;
    const known = this.#configs.get(key);
    const text = JSON.stringify(members);
    demand(
      known === undefined || known === text,
      `I12: two different configurations have the ID ${key}`,
    );
    this.#configs.set(key, text);
  }

  #elected(replica: Replica): void {
    const { term, identity, config } = replica;
    const known = this.#leaders.get(term);
    demand(
      known === undefined || known === identity.id,
      `I1: term ${term} has two leaders, ${known} and ${identity.id}`,
    );
    this.#leaders.set(term, identity.id);
    const isComplete = holds(replica.log, this.#lastCommitted) || this.#lastCommitted.term >= term;
    demand(isComplete, `I5: ${identity.id} leads term ${term} but lacks a committed entry`);
    const gone = votersOf(config).find(({ directoryId }) => {
      const left = directoryId === undefined ? undefined : this.#departed.get(directoryId);
      // A late winner of an older term cannot commit, because a majority is already in a later
      // term.
      return left !== undefined && term >= left.term;
    });
    demand(
      gone === undefined,
      `I13: ${identity.id} leads term ${term} with removed server ${gone?.id} as a voter`,
    );
  }

  /** Clears the removal record once the server adopts a later configuration that includes it. */
  #noteReturn({ id, directoryId }: Witness, config: Config): void {
    const left = this.#departed.get(directoryId);
    const isBack = left !== undefined && compareConfigIds(config.id, left) > 0;
    if (isBack && isMember(config, { id, directoryId })) this.#departed.delete(directoryId);
  }

  /**
   * Records that a removed server has stopped. Its disk may now be discarded, so a majority of the
   * remaining voters must have its committed entries (I13).
   */
  departed({ id, directoryId }: Witness, { config, log }: Replica): void {
    assert(config !== undefined, 'a removed server must have a configuration');
    this.#departed.set(directoryId, config.id);
    let index = Math.min(log.lastIndex, this.committedCount);
    for (; index > log.base.index; index -= 1) {
      const entry = this.#committed[index - 1];
      if (entry === undefined || !holds(log, entry)) continue;
      this.#demandDisks(votersOf(config), entry, `I13: after the removal of ${id},`);
      return;
    }
  }

  #checkCommit(witness: Witness, replica: Replica): void {
    const checked = this.#checkedCommit.get(witness.id);
    let index = checked?.life === witness.life ? checked.index : 0;
    while (index < replica.commit.index) {
      index += 1;
      // Entries covered by a snapshot were checked when another server committed them.
      if (index <= replica.log.base.index) continue;
      const entry = witness.entryAt(index);
      demand(
        entry !== undefined,
        `${witness.id} committed entry ${index}, which is not in its log`,
      );
      const known = this.#committed[index - 1];
      if (known === undefined) {
        this.#committed.push(entry);
        this.#votersOf[index] = votersOf(replica.config);
        this.#demandMajority(entry, 'committed:');
        const { atMs } = this.#origins.get(`${entry.term} ${entry.index}`) ?? { atMs: 0 };
        this.chronicle.committed(entry, atMs, this.#now());
      }
      const isSame = known === undefined || isCopy(known, entry);
      demand(isSame, `I6: two different entries are committed at ${index}`);
    }
    if (comparePositions(replica.commit, this.#lastCommitted) > 0) {
      this.#lastCommitted = replica.commit;
    }
    this.#checkedCommit.set(witness.id, { life: witness.life, index });
  }

  /** Checks Log Matching (I2): logs that share an index and term are identical up to that entry. */
  appended(witness: Witness, replica: Replica, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const key = `${entry.term} ${entry.index}`;
      const previousTerm = termAt(replica.log, entry.index - 1) ?? 0;
      const origin = this.#origins.get(key);
      if (origin === undefined) {
        this.#origins.set(key, { entry, previousTerm, atMs: this.#now() });
        continue;
      }
      const isSame = isCopy(origin.entry, entry) && origin.previousTerm === previousTerm;
      demand(isSame, `I2: entry ${entry.index} of term ${entry.term} differs on ${witness.id}`);
    }
  }

  /** Checks that the state a server gossips is durable and that it votes once per term (I10). */
  said(witness: Witness, fact: Fact): void {
    demandDurable(witness, fact);
    const { owner, term, vote } = fact;
    if (vote === undefined) return;
    const key = `${fact.directoryId} ${term}`;
    const other = this.#votes.get(key);
    demand(other === undefined || other === vote, `I10: ${owner} votes twice in term ${term}`);
    this.#votes.set(key, vote);
  }

  /** Checks that applying an entry gave the same results as in the reference models (I6). */
  applied(id: NodeId, index: number, items: readonly AppliedItem[]): void {
    const right = this.chronicle.outcomesAt(index);
    const text = itemsText(items);
    demand(right !== undefined, `${id} applies entry ${index}, which is not committed`);
    demand(
      text === right,
      `I6: applying entry ${index} on ${id} returned ${text}, expected ${right}`,
    );
  }

  /**
   * Asserts that the entry is durable on a majority of the voters that committed it. Each disk lost
   * since then lowers the required count by one.
   */
  #demandMajority(place: Place, what: string): void {
    this.#demandDisks(this.#votersOf[place.index] ?? [], place, what);
  }

  #demandDisks(voters: readonly Member[], { term, index }: Place, what: string): void {
    const disks = voters.flatMap(
      ({ id, directoryId }) =>
        this.#witnesses.find(
          other => other.id === id && other.directoryId === directoryId && !other.isRecovering,
        ) ?? [],
    );
    const majority = quorumSize(voters.length) - (voters.length - disks.length);
    const holders = disks.filter(disk => disk.holdsDurably({ term, index } as Position));
    demand(
      holders.length >= majority,
      `${what} entry ${index} is on ${holders.length} disks, expected at least ${majority}`,
    );
  }

  /** Records an acknowledged batch and checks that it is durable on a majority (I9). */
  acknowledged(placement: Placement): void {
    this.#demandMajority(placement, 'I9: acknowledged:');
    const known = this.acked.get(placement.batchId);
    const isSame = known === undefined || known.first === placement.first;
    demand(isSame, `I9: batch ${placement.batchId} was acknowledged at two journal offsets`);
    this.acked.set(placement.batchId, placement);
    this.#lastAckedSeq = Math.max(this.#lastAckedSeq, placement.last);
  }

  /** Checks that a linearizable read includes every write acknowledged before it began. */
  read(lastSeq: number, ackedBefore: number): void {
    demand(
      lastSeq >= ackedBefore,
      `stale read: saw ${lastSeq} journal entries after ${ackedBefore} were acknowledged`,
    );
  }

  /** Checks that every acknowledged batch is in the journal at the acknowledged offset (I9). */
  checkJournal(): void {
    for (const [batchId, placement] of this.acked) {
      const found = this.chronicle.batch(batchId);
      const isThere = found?.first === placement.first && found.last === placement.last;
      demand(isThere, `I9: the acknowledged batch ${batchId} is not at ${placement.first}`);
    }
  }
}
