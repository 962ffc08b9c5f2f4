import type { NodeId } from '../../common/types.ts';
import { limitFloor } from '../../formats/deletion.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { SeqRange } from '../../storage/archive/archive-manifest.ts';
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
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(options: JournalRepairOptions) {
    this.#options = options;
  }

  /** Names of the corrupt archive files, and a name pattern for each other missing range. */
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
      .catch(({ message }: Error) => this.#warnOnce(message, message))
      .finally(() => {
        this.#pass = undefined;
      });
    return this.#pass;
  }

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
    const { archive, state } = sources;
    const unarchived = findJournalGap(sources);
    if (unarchived !== undefined && this.#isActive) await archive.skip(unarchived);
    for (let fromSeq = 1; this.#isActive;) {
      if (hasCommittedStart(state)) await archive.reviveFrom(findCommittedStart(sources));
      const gap = this.#listGaps().find(({ firstSeq }) => firstSeq >= fromSeq);
      if (gap === undefined) return;
      const restoredSeq = await this.#fetch(gap);
      if (restoredSeq === undefined) await this.#giveUpExpired(gap);
      fromSeq = (restoredSeq ?? gap.lastSeq) + 1;
    }
  }

  /** Restores the start of a gap, and returns the last restored entry. */
  async #fetch(gap: SeqRange): Promise<number | undefined> {
    const { host, sources, store, observer } = this.#options;
    const { firstSeq, lastSeq } = gap;
    const warning = `journal entries ${firstSeq} to ${lastSeq} are missing; fetching them from peers`;
    this.#warnOnce(lastSeq, warning);
    const isPreferred = (peer: NodeId): number => Number(peer === this.#source);
    for (const source of host.view().peers.toSorted((a, b) => isPreferred(b) - isPreferred(a))) {
      // A download that was cancelled by shutdown must not be retried on the next peer.
      if (!this.#isActive) return undefined;
      const restoredSeq = await store
        .fetchEntries(source, gap, batches => sources.archive.fill(gap, this.#prepare(batches)))
        .catch(() => undefined);
      if (restoredSeq === undefined) continue;
      this.#source = source;
      const text = `restored journal entries ${firstSeq} to ${restoredSeq} from ${source}`;
      observer.journalRepairReported('info', text);
      return restoredSeq;
    }
    return undefined;
  }

  async *#prepare(batches: AsyncIterable<ArchivedBatch>): AsyncGenerator<ArchivedBatch> {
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

  #warnOnce(key: string | number, text: string): void {
    if (this.#warnings.has(key) || this.#isStopped) return;
    this.#warnings.add(key);
    this.#options.observer.journalRepairReported('warn', text);
  }
}
