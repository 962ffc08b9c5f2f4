import type { SeqRange } from '../../common/seq-range.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { GroupFloor } from '../../machines/journal/groups.ts';
import { countTrims } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import type { TrimState } from '../../storage/metadata/metadata-document.ts';
import { createRemover } from '../journal/deletions.ts';
import { nameTrimState } from '../journal/holes-state.ts';
import { getJournalState, type JournalSources } from '../journal/journal-reader.ts';
import { waitForReaders } from '../journal/wait-for-readers.ts';
import type { JournalUsage } from './journal-usage.ts';
import { logHoldsDroppedEntries, logHoldsHiddenEntries, logMayHold } from './log-contents.ts';
import { sumOf, type Tally } from './tally.ts';
import { listTrimmedRanges, overlapsAny } from './trimmed-ranges.ts';

const batchesPerTurn = 100;
const filesPerStep = 100;
/** Between purges, a rewrite must free this share of its file. */
const freedMinShare = 1 / 16;

/** The floor of a removed rule leaves the state, so only the tallies show where its entries are. */
const wholeJournal: SeqRange = { firstSeq: 1, lastSeq: Number.POSITIVE_INFINITY };

/** Runs before each file and each wait. It can throw to end the purge. */
type StepHook = () => Promise<void>;

type Sweep = {
  readonly journal: JournalState;
  readonly trimState: TrimState | undefined;
  /** A reader that began before `journal` may need entries that it hides. */
  readonly haveReadersEnded: () => boolean;
  readonly onStep: StepHook;
  /** The files that the sweep has passed over, because they were damaged. */
  readonly skipped: SeqRange[];
};

type PurgeOptions = {
  readonly purgeLog: () => Promise<void>;
  readonly onStep: StepHook;
  /** Whether to delete what the trims of groups have hidden too. Defaults to false. */
  readonly includesGroups?: boolean;
  /** Whether to fail if a damaged file may hold such entries. Defaults to false. */
  readonly erases?: boolean;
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
  async purge({
    purgeLog,
    onStep,
    includesGroups = false,
    erases = false,
  }: PurgeOptions): Promise<void> {
    const { archive } = this.#sources;
    const [journal, { expiredBefore }] = [this.#journal, archive];
    const sweep = this.#startSweep(onStep);
    const trims = listTrimmedRanges(journal, archive.purgedTrim);
    const hasGroups = includesGroups && this.hasGroupWork;
    // A repair may never come, and each attempt could cost a snapshot.
    const inLog = this.#loggedTrim === countTrims(journal) ? [] : trims;
    try {
      if (await this.#isInLog(inLog, hasGroups)) await purgeLog();
      this.#loggedTrim = countTrims(journal);
    } finally {
      // On a full disk, this frees the space for the next attempt's snapshot.
      await this.#purgeArchive(sweep, hasGroups ? [wholeJournal] : trims);
    }
    const damaged = [...sweep.skipped, ...archive.corruptRanges];
    if (includesGroups && damaged.length === 0) this.#purgedFloors = journal.groupFloors;
    if (!archive.holdsEntriesBefore(expiredBefore)) this.#purgedBefore = expiredBefore;
    if (damaged.some(range => (erases && hasGroups) || overlapsAny(trims, range)))
      throw new Error('a corrupt archive file may hold trimmed streams until it is repaired');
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
    await this.#rewriteFiles(this.#startSweep(onStep), [wholeJournal], isWorthRewriting);
    this.#compactedFloors = journal.groupFloors;
  }

  /** Deletes every hidden entry from the archive. It neither touches the log nor records progress. */
  sweepArchive(onStep: StepHook): Promise<void> {
    const trims = listTrimmedRanges(this.#journal, this.#sources.archive.purgedTrim);
    return this.#purgeArchive(this.#startSweep(onStep), this.hasGroupWork ? [wholeJournal] : trims);
  }

  get #journal(): JournalState {
    return getJournalState(this.#sources.state);
  }

  get #holdsDroppedEntries(): boolean {
    const { archive } = this.#sources;
    const { expiredBefore } = archive;
    return expiredBefore > this.#purgedBefore || archive.holdsEntriesBefore(expiredBefore);
  }

  #startSweep(onStep: StepHook): Sweep {
    const { state, archive } = this.#sources;
    const [journal, trimState] = [this.#journal, nameTrimState(state)];
    return { journal, trimState, haveReadersEnded: archive.watchHolds(), onStep, skipped: [] };
  }

  async #purgeArchive(sweep: Sweep, ranges: readonly SeqRange[]): Promise<void> {
    const { archive } = this.#sources;
    try {
      await archive.drop();
      await archive.rewriteOldestFile();
    } finally {
      // The copy of the oldest file may need the space that the others free.
      if (ranges.length > 0) await this.#waitForReaders(sweep);
      await this.#rewriteFiles(sweep, ranges, holdsHidden);
    }
  }

  /** If a check cannot read the files, it assumes the worst. */
  async #isInLog(ranges: readonly SeqRange[], includesGroups: boolean): Promise<boolean> {
    const sources = this.#sources;
    if (includesGroups && (await logHoldsHiddenEntries(sources).catch(() => true))) return true;
    const lastSeq = Math.max(0, ...ranges.map(range => range.lastSeq));
    if (lastSeq > 0 && (await logMayHold(sources, lastSeq).catch(() => true))) return true;
    return this.#holdsDroppedEntries && (await logHoldsDroppedEntries(sources).catch(() => true));
  }

  /** A failure is thrown at the end, because a later file may free the space that an earlier one lacks. */
  async #rewriteFiles(
    sweep: Sweep,
    ranges: readonly SeqRange[],
    isDue: (tally: Tally) => boolean,
  ): Promise<void> {
    const { archive } = this.#sources;
    const failures: unknown[] = [];
    const record = (error: unknown): undefined => void failures.push(error);
    for (const [at, file] of archive.files.filter(file => overlapsAny(ranges, file)).entries()) {
      if ((at + 1) % filesPerStep === 0) await sweep.onStep();
      if (file.lastSeq < (archive.firstSeq ?? 1)) continue;
      if (overlapsAny(archive.corruptRanges, file)) {
        sweep.skipped.push(file);
        continue;
      }
      const tally = await this.#usage.measurePart(file).catch(record);
      if (tally === undefined || !isDue(tally)) continue;
      await sweep.onStep();
      await this.#waitForReaders(sweep);
      if (sweep.trimState !== undefined) await archive.raiseHolesState(sweep.trimState);
      const remover = createRemover(sweep.journal, batches => this.#pace(batches));
      await archive.rewrite(file.lastSeq, remover).catch(record);
    }
    this.#usage.forgetRemoved();
    if (failures.length > 0) throw failures[0];
  }

  /** One read of a file can hold 10,000 batches, and a write needs several turns of the event loop. */
  async *#pace(batches: AsyncIterable<ArchivedBatch>): AsyncGenerator<ArchivedBatch> {
    let count = 0;
    for await (const batch of batches) {
      yield batch;
      if (++count % batchesPerTurn === 0) await this.#sources.timers.yieldToEventLoop();
    }
  }

  async #waitForReaders({ haveReadersEnded, onStep }: Sweep): Promise<void> {
    if (!(await waitForReaders(this.#sources.timers, haveReadersEnded, onStep)))
      throw new Error(
        'trimmed streams are still in the archive, because a backup or a peer is reading them',
      );
    // This also waits for a repair that began before the trim.
    await this.#sources.archive.drop();
  }
}

const holdsHidden = ({ groups }: Tally): boolean => sumOf(groups.values(), 'hiddenBytes') > 0;

/** Waits until the expiring groups have lost half of what they hold, so each file is copied a few times. */
function isWorthRewriting({ groups }: Tally): boolean {
  const expiring = [...groups.values()].filter(({ hiddenBytes }) => hiddenBytes > 0);
  const hiddenBytes = sumOf(expiring, 'hiddenBytes');
  const fileBytes = hiddenBytes + sumOf(groups.values(), 'sizeBytes');
  return hiddenBytes > Math.max(sumOf(expiring, 'sizeBytes'), freedMinShare * fileBytes);
}
