import { findGaps, type SeqRange } from '../../common/seq-range.ts';
import type { NodeId } from '../../common/types.ts';
import { limitFloor } from '../../formats/deletion.ts';
import {
  type ArchivedBatch,
  isHole,
  isSelected,
  measureFrame,
  toHole,
  unknownPosition,
} from '../../formats/journal-batch.ts';
import { listLostParts } from '../../machines/journal/lost-ranges.ts';
import type { Observer, SnapshotStore } from '../core/environment.ts';
import type { Host } from '../core/host.ts';
import { getCommittedFloor } from './deletions.ts';
import { nameHoles, nameTrimState } from './holes-state.ts';
import {
  findCommittedStart,
  findJournalGap,
  firstRetainedSeq,
  getJournalState,
  type JournalSources,
} from './journal-reader.ts';
import { hasCommittedStart } from './start-levels.ts';
import { removeTrimmed } from './trimmed-entries.ts';
import { waitForReaders } from './wait-for-readers.ts';

const repairIntervalMs = 5000;

export type JournalRepairOptions = {
  readonly host: Pick<Host, 'view' | 'isStopped'>;
  readonly sources: JournalSources;
  readonly store: Pick<SnapshotStore, 'fetchEntries'>;
  readonly observer: Pick<Observer, 'journalRepairReported'>;
};

/** Fetches from peers the journal entries that this server lacks, unless a committed state hides them. */
export class JournalRepair {
  readonly #options: JournalRepairOptions;
  readonly #warnings = new Set<string | number>();
  /** The peer that last had the entries. It is asked first. */
  #source: NodeId | undefined;
  #pass: Promise<void> | undefined;
  /** The gaps that the last pass has left. */
  #oldGaps: readonly SeqRange[] = [];
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(options: JournalRepairOptions) {
    this.#options = options;
  }

  /** Names of the damaged archive files, and a name pattern for each other missing range. */
  get damagedFiles(): readonly string[] {
    const { sources } = this.#options;
    const unarchived = findJournalGap(sources);
    return sources.archive.nameDamagedFiles([
      ...this.#listGaps(),
      ...(unarchived ? [unarchived] : []),
    ]);
  }

  start(): void {
    this.#schedule(0);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer?.();
    await this.#pass;
  }

  /** Runs a pass, or joins the current one so that nothing is restored twice. Never rejects. */
  run(): Promise<void> {
    this.#pass ??= this.#repairAll()
      .catch(this.#warnOfError)
      .finally(() => {
        this.#pass = undefined;
        this.#oldGaps = this.#listGaps();
      });
    return this.#pass;
  }

  /** Stores those parts of ascending batches that this server lacks. Resolves to whether there were any. */
  async supply(batches: readonly ArchivedBatch[]): Promise<boolean> {
    const hasStored = await this.#options.sources.archive.mender.fill(batches, this.#prepare);
    await this.#revive();
    return hasStored;
  }

  /** Whether this server lacks entries that are declared lost, or for which it has yet to ask its peers. */
  get hasNewGaps(): boolean {
    return this.#listGaps().some(this.#isNew);
  }

  readonly #isNew = (gap: SeqRange): boolean =>
    findGaps(gap, this.#oldGaps).length > 0 ||
    listLostParts(getJournalState(this.#options.sources.state), gap).length > 0;

  #schedule(delayMs: number): void {
    this.#cancelTimer = this.#options.sources.timers.after(delayMs, () => {
      this.#schedule(repairIntervalMs);
      void this.run();
    });
  }

  /** The repair of a diverged server replaces its whole archive. */
  get #isActive(): boolean {
    const { host } = this.#options;
    return !this.#isStopped && !host.isStopped && host.view().divergence === undefined;
  }

  #listGaps(): SeqRange[] {
    const { sources } = this.#options;
    return sources.archive.findMissing(firstRetainedSeq(sources));
  }

  async #repairAll(): Promise<void> {
    const { sources } = this.#options;
    const { archive } = sources;
    const unarchived = findJournalGap(sources);
    if (unarchived !== undefined && this.#isActive) await archive.skip(unarchived);
    const unfilled: SeqRange[] = [];
    await this.#fillGaps(unfilled);
    if (this.#isActive) await archive.mender.recheck(this.#prepare);
    await this.#fillGaps(unfilled);
  }

  /** Tries each gap that `unfilled` does not list, and adds those to it for which it finds no source. */
  async #fillGaps(unfilled: SeqRange[]): Promise<void> {
    while (this.#isActive) {
      await this.#revive();
      // Reads and the scrubber find more damage during a pass.
      const gaps = this.#takeFirstFile(this.#listGaps().flatMap(gap => findGaps(gap, unfilled)));
      if (gaps.length === 0) return;
      // A file that cannot be written now must not hold up the others.
      if (await this.#fillSome(gaps).catch(this.#warnOfError)) continue;
      for (const gap of gaps) await this.#giveUpExpired(gap);
      unfilled.push(...gaps);
      unfilled.sort((a, b) => a.firstSeq - b.firstSeq);
    }
  }

  /**
   * The new gaps of a file are filled together, so that it is rewritten once for each source. An old
   * one goes alone, because a download also carries the entries between its gaps.
   */
  #takeFirstFile(gaps: readonly SeqRange[]): SeqRange[] {
    const [first, ...others] = gaps;
    if (first === undefined || !this.#isNew(first)) return gaps.slice(0, 1);
    const { files } = this.#options.sources.archive;
    const endSeq = files.findLast(({ firstSeq }) => firstSeq <= first.firstSeq)?.lastSeq ?? 0;
    return [first, ...others.filter(({ firstSeq }) => firstSeq <= endSeq)];
  }

  /** Resolves to whether it has stored any entry or hole. */
  async #fillSome(gaps: readonly SeqRange[]): Promise<boolean> {
    return (await this.#fillLost(gaps)) || (await this.#fillFromPeers(gaps));
  }

  async #revive(): Promise<void> {
    const { sources } = this.#options;
    if (hasCommittedStart(sources.state))
      await sources.archive.reviveFrom(findCommittedStart(sources));
  }

  /** Puts holes in place of the missing entries that an operator has declared lost. */
  async #fillLost(gaps: readonly SeqRange[]): Promise<boolean> {
    const { archive, state } = this.#options.sources;
    const holes: ArchivedBatch[] = [];
    for (const lost of gaps.flatMap(gap => listLostParts(getJournalState(state), gap))) {
      // Their log position is unknown. That of the preceding batch promises nothing false.
      const before = archive.listReadable().findLast(({ lastSeq }) => lastSeq < lost.firstSeq);
      const { batches = [] } =
        (before && (await archive.select({ ...before, isDescending: true }, 1))) ?? {};
      holes.push(toHole(batches[0] ?? unknownPosition, lost.firstSeq, lost.lastSeq + 1));
    }
    return holes.length > 0 && (await this.supply(holes));
  }

  /** Stores what the first peer that has any of the entries can supply, up to the size of a file. */
  async #fillFromPeers(gaps: readonly SeqRange[]): Promise<boolean> {
    const { host, observer } = this.#options;
    for (const { firstSeq, lastSeq } of gaps)
      this.#warnOnce(
        lastSeq,
        `journal entries ${firstSeq} to ${lastSeq} are missing; fetching them from peers`,
      );
    const isPreferred = (peer: NodeId): number => Number(peer === this.#source);
    for (const source of host.view().peers.toSorted((a, b) => isPreferred(b) - isPreferred(a))) {
      // A download that was cancelled by shutdown must not be retried on the next peer.
      if (!this.#isActive) return false;
      const batches = await this.#download(source, gaps);
      const [first, last] = [batches[0], batches.at(-1)];
      if (!first || !last || !this.#isActive || !(await this.supply(batches))) continue;
      this.#source = source;
      // A peer that has returned may have the other gaps too.
      this.#oldGaps = [];
      const range = `${first.firstSeq} to ${last.firstSeq + last.count - 1}`;
      observer.journalRepairReported('info', `restored journal entries ${range} from ${source}`);
      return true;
    }
    return false;
  }

  /** Asks for all gaps at once, and returns what has arrived of them, even if the peer fails. */
  async #download(source: NodeId, gaps: readonly SeqRange[]): Promise<ArchivedBatch[]> {
    const { sources, store } = this.#options;
    const span = { firstSeq: gaps[0]?.firstSeq ?? 1, lastSeq: gaps.at(-1)?.lastSeq ?? 0 };
    const received: ArchivedBatch[] = [];
    let sizeBytes = 0;
    const collect = async (batches: AsyncIterable<ArchivedBatch>): Promise<void> => {
      for await (const batch of batches) {
        // A file ends only between log entries.
        const isNextEntry = batch.index > (received.at(-1)?.index ?? 0);
        if (sizeBytes > sources.archive.fileMaxBytes && isNextEntry) return;
        if (!gaps.some(gap => isSelected(gap, batch))) continue;
        received.push(batch);
        sizeBytes += measureFrame(batch);
      }
    };
    await store.fetchEntries(source, span, collect).catch(() => undefined);
    return received;
  }

  readonly #prepare = (batches: AsyncIterable<ArchivedBatch>) => this.#hideTrimmed(batches);

  async *#hideTrimmed(batches: AsyncIterable<ArchivedBatch>): AsyncGenerator<ArchivedBatch> {
    const { archive, state, timers } = this.#options.sources;
    let haveReadersEnded: (() => boolean) | undefined;
    // A lagging peer may still send entries that this server has trimmed.
    const kept = removeTrimmed(getJournalState(state), batches);
    for await (const batch of nameHoles(archive, nameTrimState(state), kept)) {
      haveReadersEnded ??= archive.watchHolds();
      // A backup that began before a trim would take its holes for those of its own state.
      if (isHole(batch) && !(await waitForReaders(timers, haveReadersEnded)))
        throw new Error('a reader that began before the download may need the trimmed entries');
      yield batch;
    }
  }

  /** A server with looser limits than its peers has no source for the entries that have expired. */
  async #giveUpExpired(gap: SeqRange): Promise<void> {
    const { sources } = this.#options;
    const floor = limitFloor(getCommittedFloor(sources), gap.lastSeq + 1);
    if (floor.before <= gap.firstSeq || !this.#isActive) return;
    sources.archive.expireBefore(floor);
    await sources.archive.drop();
  }

  readonly #warnOfError = ({ message }: Error): void => this.#warnOnce(message, message);

  #warnOnce(key: string | number, text: string): void {
    if (this.#warnings.has(key) || this.#isStopped) return;
    this.#warnings.add(key);
    this.#options.observer.journalRepairReported('warn', text);
  }
}
