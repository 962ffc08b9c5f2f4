import { StartupError } from '../../common/errors/startup-error.ts';
import type { LogPage } from '../../formats/log-page.ts';
import type { Source } from '../source/source.ts';
import { requireCluster } from '../source/summary.ts';
import type { Catalog } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';
import type { ObjectWriter } from '../target/objects.ts';
import { isSameEntry, type StoredEntry } from '../target/stored-entry.ts';
import { compareJournal } from './compare-journal.ts';
import { compareStates, type Verdict } from './compare-states.ts';

/** Thrown if the cluster contradicts the target. Continuing would mix two histories. */
export class ForkedLogError extends StartupError {}

export type Proof = {
  /** Whether the cluster's log is known to continue the last stored entry. */
  readonly isLogShared: boolean;
  /** If set, a new base must not use the stored journal entries from this one on. */
  readonly unprovenSeq: number | undefined;
};

/** How many no-ops a comparison passes on its way back to a command. */
const noopsMax = 32;

/**
 * Compares a target with the cluster. A cluster whose disks were rolled back or copied repeats
 * indexes, terms and sequence numbers. It does not repeat a command together with its timestamp, so
 * one equal command shows that everything before it is equal too.
 */
export class HistoryGuard {
  readonly #source: Source;
  readonly #writer: ObjectWriter;
  readonly #inspector: Inspector;

  constructor(source: Source, writer: ObjectWriter, inspector: Inspector) {
    this.#source = source;
    this.#writer = writer;
    this.#inspector = inspector;
  }

  /** Throws a ForkedLogError if the cluster contradicts the target. */
  async check(catalog: Catalog): Promise<Proof> {
    const { lastIndex, fork } = catalog;
    const verdict = await this.compareLog(catalog, lastIndex);
    if (verdict === 'different') return this.#refuse(catalog, `log entry ${lastIndex}`);
    // The original cluster can prove itself, so that a copy of it cannot end its backup.
    if (fork !== undefined && (verdict !== 'same' || lastIndex < fork.index))
      return this.#refuse(catalog, `log entry ${fork.index}`);
    const isLogShared = verdict === 'same';
    const journal = await compareJournal({
      source: this.#source,
      inspector: this.#inspector,
      clusterId: this.#writer.clusterId,
      catalog,
      isLogShared,
    });
    if (journal.type === 'different') return this.#refuse(catalog, journal.subject);
    return { isLogShared, unprovenSeq: journal.type === 'unknown' ? journal.fromSeq : undefined };
  }

  /** Compares the logs up to `index`, at which a segment or a base must end. */
  async compareLog(catalog: Catalog, index: number): Promise<Verdict> {
    const term = catalog.findTerm(index);
    if (term === undefined) return 'unknown';
    let entry = await this.#readEntry(index);
    const { previousTerm, appliedIndex } = entry
      ? { previousTerm: entry.term, appliedIndex: index }
      : await this.#readLog(index);
    if (previousTerm === undefined && appliedIndex >= index) return 'unknown';
    if (previousTerm !== term) return 'different';
    for (
      ;
      entry && index - entry.index < noopsMax;
      entry = await this.#readEntry(entry.index - 1)
    ) {
      const verdict = await this.#compareEntry(catalog, entry, index);
      if (verdict === 'different' || entry.kind === 'command') return verdict;
    }
    return compareStates(this.#source, this.#writer, catalog, index);
  }

  /** Compares one of the cluster's entries, which only no-ops follow up to `endIndex`. */
  async #compareEntry(catalog: Catalog, entry: StoredEntry, endIndex: number): Promise<Verdict> {
    const { index, kind, wallMs } = entry;
    const base = catalog.listedBases.findLast(
      base => base.index >= index && base.index <= endIndex,
    );
    if (base && kind === 'command') return base.fromMs === wallMs ? 'same' : 'different';
    const segment = catalog.log.findLast(({ first, last }) => first <= index && index <= last);
    if (segment === undefined) return 'unknown';
    const stored = (await this.#inspector.read(segment))?.entries[index - segment.first];
    if (stored !== undefined) return isSameEntry(stored, entry) ? 'same' : 'different';
    if (wallMs > segment.toMs) return 'different';
    return wallMs === segment.toMs ? 'same' : 'unknown';
  }

  /** Stores the refusal, because the cluster's next compaction deletes the evidence. */
  async #refuse({ folder, fork, lastIndex }: Catalog, subject: string): Promise<never> {
    const { store } = this.#writer;
    const record = await (fork
      ? Promise.resolve(fork)
      : this.#writer.write('fork', { index: lastIndex }, {})
    ).then(
      ({ key }) => `${key} records this`,
      (error: Error) => `this could not be recorded: ${error.message}`,
    );
    throw new ForkedLogError(
      `${store.name}${folder} holds a ${subject} that is not the cluster's: its disks were copied or ` +
        `rolled back (${record}). The stored points are unchanged; back up to another target`,
    );
  }

  async #readEntry(index: number): Promise<StoredEntry | undefined> {
    return index > 0 ? (await this.#readLog(index - 1)).entries[0] : undefined;
  }

  async #readLog(after: number): Promise<LogPage> {
    const page = await this.#source.readLog(after);
    requireCluster(page, this.#writer.clusterId);
    return page;
  }
}
