import type { SeqRange } from '../../common/seq-range.ts';
import { type BatchExtent, estimateFrameBytes } from '../../formats/journal-batch.ts';
import { findGroupFloor, listPrefixes } from '../../machines/journal/groups.ts';
import { findSkipped, skipUnused } from '../../machines/journal/histories.ts';
import { countTrims } from '../../machines/journal/retention-state.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { waitAtMost } from '../core/wait-at-most.ts';
import {
  firstRetainedSeq,
  getJournalState,
  type JournalSources,
} from '../journal/journal-reader.ts';
import { addTallies, countTally, createSplitter, type Share, type Tally } from './tally.ts';
import { listTrimmedRanges, overlapsAny } from './trimmed-ranges.ts';

/** The log is measured in parts of this many entries, so that only the last one grows. */
const logPartEntries = 4096;
const partsPerTurn = 256;

/** An archive file, or without a size, a part of the log. */
type Part = SeqRange & { readonly sizeBytes?: number };

export type Usage = Tally & {
  /** False if a part could not be measured, or not in time. The sizes are then too low. */
  readonly isComplete: boolean;
};

/** What decides which entries are hidden, and their groups. */
type Mark = Pick<JournalState, 'groupFloors' | 'ruleVersion'> & {
  readonly trimCount: number;
  readonly firstKept: number;
};

const toKey = ({ firstSeq, lastSeq, sizeBytes }: Part): string =>
  `${firstSeq} ${lastSeq} ${sizeBytes}`;

/**
 * Measures the retained and the hidden bytes of each group in this server's files. It reads only
 * indexes, and each part again only after a trim has touched it.
 */
export class JournalUsage {
  readonly #sources: JournalSources;
  readonly #tallies = new Map<string, { readonly part: Part; readonly tally: Promise<Tally> }>();
  #mark: Mark | undefined;
  #running: Promise<Usage> | undefined;
  /** The parts that the running measurement has reached. */
  #measured: Tally[] = [];

  constructor(sources: JournalSources) {
    this.#sources = sources;
  }

  /** Measures the whole journal. After `budgetMs`, it returns what it has, and goes on. */
  async measure(budgetMs: number): Promise<Usage> {
    this.#running ??= this.#measure().finally(() => {
      this.#running = undefined;
    });
    const usage = await waitAtMost(this.#sources.timers, budgetMs, this.#running);
    return usage ?? { ...addTallies(this.#measured), isComplete: false };
  }

  /** Rejects if the part cannot be read. */
  measurePart(part: Part): Promise<Tally> {
    this.#forgetOutdated();
    const key = toKey(part);
    const known = this.#tallies.get(key);
    if (known !== undefined) return known.tally;
    const tally = countTally(this.#listExtents(part), this.#createSplitter(part));
    this.#tallies.set(key, { part, tally });
    tally.catch(() => this.#tallies.delete(key));
    return tally;
  }

  /** Frees the tallies of the files that are gone. */
  forgetRemoved(parts = this.#listParts()): void {
    const keys = new Set(parts.map(toKey));
    for (const key of this.#tallies.keys()) if (!keys.has(key)) this.#tallies.delete(key);
  }

  /** Returns the first entry of a group's newest batches that together fit `maxBytes`. */
  async findSizeLimit(group: string, maxBytes: number): Promise<number> {
    let freeBytes = maxBytes;
    for (const part of this.#listParts().reverse()) {
      const { sizeBytes = 0 } = (await this.measurePart(part)).groups.get(group) ?? {};
      if (sizeBytes > freeBytes) return await this.#findSizeLimitIn(part, group, freeBytes);
      freeBytes -= sizeBytes;
    }
    return 1;
  }

  async #findSizeLimitIn(part: Part, group: string, maxBytes: number): Promise<number> {
    const [split, shares] = [this.#createSplitter(part), [] as Share[]];
    for await (const chunk of this.#listExtents(part))
      shares.push(...chunk.map(split).filter(share => share.group === group));
    let freeBytes = maxBytes;
    for (const { endSeq, sizeBytes } of shares.sort((a, b) => b.endSeq - a.endSeq)) {
      freeBytes -= sizeBytes;
      if (freeBytes < 0) return endSeq;
    }
    return 1;
  }

  async #measure(): Promise<Usage> {
    const parts = this.#listParts();
    const { ruleVersion } = getJournalState(this.#sources.state);
    this.forgetRemoved(parts);
    this.#measured = [];
    for (const [at, part] of parts.entries()) {
      const tally = await this.measurePart(part).catch(() => undefined);
      if (tally !== undefined) this.#measured.push(tally);
      if ((at + 1) % partsPerTurn === 0) await this.#sources.timers.yieldToEventLoop();
    }
    const isComplete =
      this.#measured.length === parts.length &&
      getJournalState(this.#sources.state).ruleVersion === ruleVersion;
    return { ...addTallies(this.#measured), isComplete };
  }

  #listParts(): Part[] {
    const { archive, state } = this.#sources;
    const journal = getJournalState(state);
    const { lastSeq } = journal;
    const parts: Part[] = archive.files.filter(file => !archive.isDamaged(file));
    for (let firstSeq = skipUnused(journal, archive.lastSeq + 1); firstSeq <= lastSeq;) {
      const endSeq = firstSeq - (firstSeq % logPartEntries) + logPartEntries;
      parts.push({ firstSeq, lastSeq: Math.min(lastSeq, endSeq - 1) });
      firstSeq = skipUnused(journal, endSeq);
    }
    return parts;
  }

  #createSplitter(part: Part): (extent: BatchExtent) => Share {
    const sources = this.#sources;
    return createSplitter(getJournalState(sources.state), part, firstRetainedSeq(sources));
  }

  async *#listExtents(part: Part): AsyncGenerator<readonly BatchExtent[]> {
    const { archive, state, timers } = this.#sources;
    const chunks =
      part.sizeBytes === undefined
        ? [listLogExtents(getJournalState(state), part)]
        : archive.listExtents(part.firstSeq);
    for await (const chunk of chunks) {
      yield chunk;
      await timers.yieldToEventLoop();
    }
  }

  #forgetOutdated(): void {
    const journal = getJournalState(this.#sources.state);
    const { groupFloors, ruleVersion } = journal;
    const [trimCount, firstKept] = [countTrims(journal), firstRetainedSeq(this.#sources)];
    const old = this.#mark ?? { groupFloors, ruleVersion, trimCount, firstKept };
    this.#mark = { groupFloors, ruleVersion, trimCount, firstKept };
    if (old.ruleVersion !== ruleVersion) this.#tallies.clear();
    const prefixes =
      old.groupFloors === groupFloors ? [] : listPrefixes(old.groupFloors, groupFloors);
    const ranges = [
      { firstSeq: old.firstKept, lastSeq: firstKept - 1 },
      ...listTrimmedRanges(journal, old.trimCount),
      ...prefixes.map(prefix => ({
        firstSeq: findGroupFloor(old.groupFloors, prefix),
        lastSeq: findGroupFloor(groupFloors, prefix) - 1,
      })),
    ].filter(range => range.firstSeq <= range.lastSeq);
    if (ranges.length === 0) return;
    for (const [key, { part }] of this.#tallies)
      if (overlapsAny(ranges, part)) this.#tallies.delete(key);
  }
}

function listLogExtents(journal: JournalState, range: SeqRange): BatchExtent[] {
  const { places } = journal;
  const found = places
    .select(range, Number.POSITIVE_INFINITY)
    .filter(({ firstSeq }) => findSkipped(journal, firstSeq) === undefined);
  // The entries were archived meanwhile, or a snapshot has restored their positions without sizes.
  if (!places.covers(range.firstSeq) || found.some(({ sizeBytes }) => sizeBytes === 0))
    throw new Error(`the size of the journal entries from ${range.firstSeq} on is unknown`);
  return found.map(({ stream, firstSeq, count, wallMs, sizeBytes }) => ({
    stream,
    firstSeq,
    count,
    wallMs,
    sizeBytes: estimateFrameBytes(sizeBytes, stream),
  }));
}
