import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { GroupFloor } from '../../machines/journal/groups.ts';
import { countTrims } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { SeqRange } from '../../storage/archive/archive-manifest.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { removeTrimmed } from '../journal/trimmed-entries.ts';
import type { JournalUsage } from './journal-usage.ts';
import { logHoldsDroppedEntries, logMayHold } from './log-contents.ts';
import { sumOf, type Tally } from './tally.ts';
import { listTrimmedRanges, overlapsAny } from './trimmed-ranges.ts';

/** Ordinary reads end within these waits. A backup makes the purge fail until it has ended. */
const readerWaitMs = 100;
const readerWaitsMax = 20;
const batchesPerTurn = 100;
/** Between purges, a rewrite must free this share of its file. */
const freedMinShare = 1 / 16;

/** Runs before each file and each wait. It can throw to end the purge. */
type StepHook = () => Promise<void>;

type PurgeOptions = {
  readonly purgeLog: () => Promise<void>;
  readonly onStep: StepHook;
  /** Whether to delete what the trims of groups have hidden too. Defaults to false. */
  readonly includesGroups?: boolean;
};

/** Deletes from this server's files what is hidden. It never decides what that is. */
export class JournalPurger {
  readonly #sources: JournalSources;
  readonly #usage: JournalUsage;
  /** No file holds an entry before this one. */
  #purgedBefore = 1;
  /** The last trim whose entries have left the log. */
  #loggedTrim = 0;
  #purgedFloors: readonly GroupFloor[] = [];
  #compactedFloors: readonly GroupFloor[] = [];

  constructor(sources: JournalSources, usage: JournalUsage) {
    this.#sources = sources;
    this.#usage = usage;
  }

  /** Whether files may hold entries that a trim or a limit on the whole journal has removed. */
  get hasWork(): boolean {
    return (
      this.#holdsDroppedEntries || countTrims(this.#journal) > this.#sources.archive.purgedTrim
    );
  }

  /** Whether files may hold entries that the trims of groups have hidden. */
  get hasGroupWork(): boolean {
    const { groupFloors } = this.#journal;
    return groupFloors.length > 0 && groupFloors !== this.#purgedFloors;
  }

  /** Resolves once the entries that were hidden before the call have left the log and the archive. */
  async purge({ purgeLog, onStep, includesGroups = false }: PurgeOptions): Promise<void> {
    const { archive } = this.#sources;
    const [journal, { expiredBefore }] = [this.#journal, archive];
    const haveReadersEnded = archive.watchHolds();
    const trims = listTrimmedRanges(journal, archive.purgedTrim);
    const groups = includesGroups && this.hasGroupWork ? [toGroupRange(journal)] : [];
    // A repair may never come, and each attempt could cost a snapshot.
    const inLog = this.#loggedTrim === countTrims(journal) ? groups : [...trims, ...groups];
    try {
      if (await this.#isInLog(inLog)) await purgeLog();
      this.#loggedTrim = countTrims(journal);
    } finally {
      // On a full disk, this frees the space for the next attempt's snapshot.
      await this.#purgeArchive(journal, [...trims, ...groups], { haveReadersEnded, onStep });
    }
    if (includesGroups) this.#purgedFloors = journal.groupFloors;
    if (!archive.holdsEntriesBefore(expiredBefore)) this.#purgedBefore = expiredBefore;
    if (archive.corruptRanges.some(range => overlapsAny(trims, range)))
      throw new Error(
        'a corrupt archive file may hold trimmed streams until a peer has replaced it',
      );
    if (trims.length > 0) await archive.setPurgedTrim(countTrims(journal));
    if (this.#purgedBefore < expiredBefore)
      throw new Error(
        `journal entries before ${expiredBefore} are still in the archive, because a backup or a ` +
          'peer is reading them or their file is corrupt',
      );
  }

  /** Rewrites the files in which the trims of groups have hidden enough to be worth it. */
  async compact(onStep: StepHook): Promise<void> {
    const journal = this.#journal;
    if (!this.hasGroupWork || journal.groupFloors === this.#compactedFloors) return;
    const haveReadersEnded = this.#sources.archive.watchHolds();
    for await (const { lastSeq } of this.#findFiles(
      [toGroupRange(journal)],
      isWorthRewriting,
      onStep,
    )) {
      await this.#waitFor(haveReadersEnded, onStep);
      await this.#rewrite(journal, lastSeq);
    }
    this.#compactedFloors = journal.groupFloors;
  }

  get #journal(): JournalState {
    return getJournalState(this.#sources.state);
  }

  get #holdsDroppedEntries(): boolean {
    const { archive } = this.#sources;
    const { expiredBefore } = archive;
    return expiredBefore > this.#purgedBefore || archive.holdsEntriesBefore(expiredBefore);
  }

  async #purgeArchive(
    journal: JournalState,
    ranges: readonly SeqRange[],
    { haveReadersEnded, onStep }: { haveReadersEnded: () => boolean; onStep: StepHook },
  ): Promise<void> {
    const { archive } = this.#sources;
    try {
      await archive.drop();
      await archive.rewriteOldestFile();
    } finally {
      // The copy of the oldest file may need the space that the others free.
      if (ranges.length > 0) await this.#waitFor(haveReadersEnded, onStep);
      for await (const { lastSeq } of this.#findFiles(ranges, holdsHidden, onStep))
        await this.#rewrite(journal, lastSeq);
    }
  }

  /** If a check cannot read the files, it assumes the worst. */
  async #isInLog(ranges: readonly SeqRange[]): Promise<boolean> {
    const sources = this.#sources;
    const lastSeq = Math.max(0, ...ranges.map(range => range.lastSeq));
    if (lastSeq > 0 && (await logMayHold(sources, lastSeq).catch(() => true))) return true;
    return this.#holdsDroppedEntries && (await logHoldsDroppedEntries(sources).catch(() => true));
  }

  async *#findFiles(
    ranges: readonly SeqRange[],
    isDue: (tally: Tally) => boolean,
    onStep: StepHook,
  ): AsyncGenerator<SeqRange> {
    const { archive } = this.#sources;
    let checkedCount = 0;
    for (const file of archive.files.filter(file => overlapsAny(ranges, file))) {
      if (++checkedCount % batchesPerTurn === 0) await onStep();
      if (file.lastSeq < (archive.firstSeq ?? 1) || !isDue(await this.#usage.measurePart(file)))
        continue;
      await onStep();
      yield file;
    }
    this.#usage.forgetRemoved();
  }

  #rewrite(journal: JournalState, seq: number): Promise<void> {
    return this.#sources.archive.rewrite(seq, batches =>
      removeTrimmed(journal, this.#pace(batches)),
    );
  }

  /** One read of a file can hold 10,000 batches, and a write needs several turns of the event loop. */
  async *#pace(batches: AsyncIterable<ArchivedBatch>): AsyncGenerator<ArchivedBatch> {
    let count = 0;
    for await (const batch of batches) {
      yield batch;
      if (++count % batchesPerTurn === 0) await this.#sources.timers.yieldToEventLoop();
    }
  }

  async #waitFor(haveReadersEnded: () => boolean, onStep: StepHook): Promise<void> {
    for (let waitCount = 0; !haveReadersEnded(); waitCount += 1) {
      if (waitCount === readerWaitsMax)
        throw new Error(
          'trimmed streams are still in the archive, because a backup or a peer is reading them',
        );
      await onStep();
      await new Promise<void>(resolve => this.#sources.timers.after(readerWaitMs, resolve));
    }
    // This also waits for a repair that began before the trim.
    await this.#sources.archive.drop();
  }
}

const toGroupRange = ({ groupFloors }: JournalState): SeqRange => ({
  firstSeq: 1,
  lastSeq: Math.max(...groupFloors.map(({ before }) => before)) - 1,
});

const holdsHidden = ({ groups }: Tally): boolean => sumOf(groups.values(), 'hiddenBytes') > 0;

/** Waits until the expiring groups have lost half of what they hold, so each file is copied a few times. */
function isWorthRewriting({ groups }: Tally): boolean {
  const expiring = [...groups.values()].filter(({ hiddenBytes }) => hiddenBytes > 0);
  const hiddenBytes = sumOf(expiring, 'hiddenBytes');
  const fileBytes = hiddenBytes + sumOf(groups.values(), 'sizeBytes');
  return hiddenBytes > Math.max(sumOf(expiring, 'sizeBytes'), freedMinShare * fileBytes);
}
