import { createHash } from 'node:crypto';
import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import type { SeqRanges } from '../../common/seq-range.ts';
import { runToEnd } from '../../common/steps.ts';
import type { Position } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { hashScheme, hashState } from '../../host/integrity/hash-state.ts';
import { createBatchLookup, getJournalState } from '../../host/journal/journal-reader.ts';
import { commitStart } from '../../host/journal/start-levels.ts';
import { removeTrimmed } from '../../host/journal/trimmed-entries.ts';
import { type AuthState, getAuthState } from '../../machines/auth/state.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { getState } from '../../machines/contract/draft.ts';
import type { BatchTable } from '../../machines/journal/batch-table.ts';
import type { AppendPosition } from '../../machines/journal/position-table.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { keysSlot } from '../../machines/kv/state.ts';
import {
  captureBackup,
  countKeysInRecord,
  StateBuilder,
} from '../../machines/runtime/encoding/snapshot-records.ts';
import {
  type AppliedItem,
  applyEntry,
  type ReplicatedState,
  UnreadableEntry,
} from '../../machines/runtime/replicated-state.ts';
import { requireSupportedLevel } from '../../server/snapshot/load-state.ts';
import type { DecodedBackup } from '../../storage/snapshot/backup-file.ts';
import type { ObjectStore } from '../stores/store.ts';
import { type Base, type Catalog, findChain, formatTime, toSeqRange } from '../target/catalog.ts';
import { readObject, readObjects } from '../target/objects.ts';
import { addUnread, classifyUnread, joinBatches } from './join-batches.ts';
import { readEntries } from './read-entries.ts';
import { StoredJournal } from './stored-journal.ts';

export type ReplayInput = {
  readonly store: ObjectStore;
  readonly catalog: Catalog;
  readonly base: Base;
  /** Needed only below feature level 10, where apply runs the code of custom state machines. */
  readonly machines: readonly MachineDefinition[];
  /** Omits the journal before this entry. */
  readonly fromSeq?: number;
};

/** The content of a backup file, and the sequence numbers of the journal entries that it lacks. */
export type RestoredPoint = DecodedBackup & {
  /** The gaps among the items. */
  readonly lost: SeqRanges;
  readonly warnings: readonly string[];
  readonly auth: AuthState;
};

/** A hash reads the whole state, so a replay checks only those that came with its last segments. */
const hashedSegmentsMax = 3;

/** A base, to which stored log entries are applied with the servers' own code. */
export class Replay {
  /** The last log index at which the state's hash was found equal to the cluster's. */
  verifiedIndex: number | undefined;
  readonly #input: ReplayInput;
  readonly #state: ReplicatedState;
  readonly #baseJournal: JournalState;
  readonly #isComparable: boolean;
  #term: number;

  private constructor(input: ReplayInput, state: ReplicatedState) {
    this.#input = input;
    this.#state = state;
    this.#baseJournal = getJournalState(state);
    this.#term = input.base.term;
    this.#isComparable = !mayOmitInvitations(state);
    state.definitions = input.machines;
  }

  static async load(input: ReplayInput): Promise<Replay> {
    const { store, catalog, base } = input;
    const builder = new StateBuilder();
    try {
      for await (const records of readObjects(store, catalog.listStateParts(base)))
        for (const record of records) builder.add(record);
      return new Replay(input, builder.finish());
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      throw new StartupError(`${store.name}${base.key} needs a newer version (${error.message})`);
    } finally {
      requireSupportedLevel(store.name + base.key, builder.level);
    }
  }

  /** The recent batches, as of the point that the replay has reached. */
  get batches(): BatchTable {
    return getJournalState(this.#state).byBatchId;
  }

  /** The users, tokens and certificates at the point that the replay has reached. */
  get access(): { readonly auth: AuthState; readonly index: number; readonly wallMs: number } {
    const { states, appliedIndex, clock } = this.#state;
    return { auth: getAuthState(states), index: appliedIndex, wallMs: clock.wallMs };
  }

  /** Returns undefined if the state is known to differ from the servers', in its invitations. */
  hash(): string | undefined {
    return this.#isComparable ? hashComparableState(this.#state) : undefined;
  }

  /** Throws a StartupError unless the state has the hash that the cluster had at this index. */
  requireHash(expected: string | undefined): void {
    const actual = expected && this.hash();
    if (actual === undefined) return;
    const { appliedIndex } = this.#state;
    if (actual !== expected) {
      throw new StartupError(
        `the replayed state differs from the cluster's at log entry ${appliedIndex}; the last good ` +
          `point is --index ${this.verifiedIndex ?? this.#input.base.index}`,
      );
    }
    this.verifiedIndex = appliedIndex;
  }

  /** Applies the log through `index`, and compares the state with the cluster's hashes. */
  async advance(index: number): Promise<void> {
    const { store, catalog, base } = this.#input;
    const segments = findChain(catalog.log, base.index + 1, index);
    const hashes = new Map<number, string>();
    for await (const { checkpoint } of readObjects(store, segments.slice(-hashedSegmentsMax)))
      if (checkpoint?.scheme === hashScheme) hashes.set(checkpoint.index, checkpoint.hash);
    this.requireHash(hashes.get(base.index));
    for await (const entry of readEntries(this.#input, index)) {
      this.apply(entry);
      this.requireHash(hashes.get(entry.index));
    }
  }

  apply(entry: Entry): readonly AppliedItem[] {
    this.#term = entry.term;
    try {
      return applyEntry(this.#state, entry);
    } catch (error) {
      if (!(error instanceof UnreadableEntry)) throw error;
      throw new StartupError(`${error.message}; the last good point is --index ${entry.index - 1}`);
    }
  }

  /** Returns the base's part of the journal, for the point that the replay has reached. */
  openJournal(): StoredJournal {
    return new StoredJournal({
      ...this.#input,
      baseJournal: this.#baseJournal,
      state: this.#state,
    });
  }

  /** Returns the state and the journal as the content of a backup file. Call it once, at the end. */
  async toBackup(): Promise<RestoredPoint> {
    const { store, base } = this.#input;
    const state = this.#state;
    const journal = getJournalState(state);
    const stored = this.openJournal();
    const firstSeq = stored.span.first;
    const unread = classifyUnread(journal, (await stored.listUnread()).map(toSeqRange));
    // Below this level, the new cluster would take a gap at the start for an expiry.
    if (unread.gaps[0]?.firstSeq === firstSeq) commitStart(state);
    const header = {
      ...(await readObject(store, base)),
      position: { term: this.#term, index: state.appliedIndex } as Position,
      keys: getState(state.states, keysSlot).keys.size,
      firstSeq,
      lastSeq: journal.lastSeq,
      madeAt: formatTime(state.clock.wallMs),
    };
    const batches = this.#readBatches(stored, journal.places.fromIndex(base.index + 1));
    // Log positions depend on the base, and two restores of one point must be equal.
    journal.places.dropThrough(state.appliedIndex);
    async function* listItems(): AsyncGenerator<BackupItem> {
      for (const bytes of captureBackup(state))
        yield { type: 'record', bytes, keys: countKeysInRecord(bytes) };
      const end = { ...header.position, wallMs: state.clock.wallMs };
      yield* addUnread(removeTrimmed(journal, joinBatches(batches, firstSeq)), unread, end);
    }
    const { warnings } = stored;
    return { header, items: listItems(), lost: unread.gaps, warnings, auth: this.access.auth };
  }

  /** Yields the base's batches, which may repeat, and then those that the replay has appended. */
  async *#readBatches(
    stored: StoredJournal,
    appends: Iterable<AppendPosition>,
  ): AsyncGenerator<ArchivedBatch> {
    const { store, base } = this.#input;
    yield* stored.read();
    // A purge deletes the older bases first. If ours is gone, the objects may have lacked entries.
    await readObject(store, base);
    const positions = appends[Symbol.iterator]();
    let position: AppendPosition | undefined = positions.next().value;
    if (position === undefined) return;
    // The log is read again, because its journal entries may not fit in memory.
    for await (const entry of readEntries(this.#input, this.#state.appliedIndex)) {
      if (position.index !== entry.index) continue;
      const getBatch = createBatchLookup(entry, getJournalState(this.#state));
      for (; position?.index === entry.index; position = positions.next().value)
        yield getBatch(position);
      if (position === undefined) return;
    }
  }
}

/** Returns undefined while an invitation is open, because a backup does not have its key. */
export const hashComparableState = (state: ReplicatedState): string | undefined =>
  getAuthState(state.states).invitations.size > 0
    ? undefined
    : runToEnd(hashState(state, () => createHash('sha256'))).hash;

/** A leader up to 0.6.0 omits the invitations of a secured cluster from a base. */
const mayOmitInvitations = ({ level, states }: ReplicatedState): boolean =>
  level < featureLevels.restoreJump && getAuthState(states).users.size > 0;
