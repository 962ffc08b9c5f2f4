import { ClusterError } from '../../common/errors/cluster-error.ts';
import { sleep } from '../../common/platform/abort.ts';
import { getOutcome } from '../clients/application.ts';
import { assertInvariant } from '../core/failure.ts';
import type { Generation } from './generation.ts';
import { type CopiedEntry, countShared } from './journal-model.ts';
import type { Connection, Copy, ReaderKind } from './reader-kinds.ts';

/** A reader's copy at the time of a `restored` error. */
type Rejection = {
  readonly entries: readonly CopiedEntry[];
  readonly history: string | undefined;
  readonly lastShared: number | undefined;
};

/**
 * Copies the journal with the shipped client, and keeps its position when the cluster is replaced.
 * Its copy must be the start of each cluster's journal, and it must get `restored` only if it is not.
 */
export class SurvivingReader implements Copy {
  readonly name: string;
  history: string | undefined;
  readonly #kind: ReaderKind;
  readonly #keepsHistory: boolean;
  #entries: readonly CopiedEntry[] = [];
  readonly #rejections: Rejection[] = [];

  constructor(kind: ReaderKind, keepsHistory: boolean) {
    this.name = keepsHistory ? `${kind.name}-with-history` : kind.name;
    this.#kind = kind;
    this.#keepsHistory = keepsHistory;
  }

  get after(): number {
    return this.#entries.at(-1)?.seq ?? 0;
  }

  hasReached({ number }: Generation): boolean {
    return this.#entries.at(-1)?.data.generation === number;
  }

  add(entries: readonly CopiedEntry[], history: string | undefined): void {
    this.#entries = [...this.#entries, ...entries];
    if (this.#keepsHistory) this.history = history;
  }

  replace(entries: readonly CopiedEntry[]): void {
    this.#entries = entries;
  }

  async run(connection: Connection): Promise<void> {
    const { generation, signal } = connection;
    while (!signal.aborted) {
      await this.#kind
        .read(connection, this)
        .catch(error => signal.aborted || this.#recover(error));
      await sleep(generation.env.options.timings.electionTimeoutMs, signal);
    }
  }

  /** `histories` are those from which the cluster descends. It cannot judge a position in another. */
  check(
    { env, number }: Generation,
    journal: readonly CopiedEntry[],
    histories: readonly string[],
  ): void {
    const { stream } = this.#kind;
    const expected = journal.filter(entry => entry.stream === (stream ?? entry.stream));
    const wrong = this.#entries[countShared(this.#entries, expected)];
    assertInvariant(
      !wrong,
      `the ${this.name} has a wrong entry ${wrong?.seq}, or lacks one before`,
    );
    const rejections = this.#rejections.splice(0);
    if (rejections.length === 0 && this.#entries.some(({ data }) => data.generation < number))
      env.coverage.increment(`${this.name} continued`);
    for (const { entries, history, lastShared } of rejections) {
      env.coverage.increment(`${this.name} told of a restore`);
      const sharedCount = countShared(entries, expected);
      assertInvariant(
        sharedCount < entries.length || (history !== undefined && !histories.includes(history)),
        `the ${this.name} was told of a restore that took back none of its entries`,
      );
      assertInvariant(
        lastShared === undefined ||
          entries.filter(({ seq }) => seq <= lastShared).length === sharedCount,
        `the ${this.name} shares ${sharedCount} entries, but was told that they end at ${lastShared}`,
      );
    }
  }

  #recover(error: unknown): void {
    getOutcome(error);
    if (!(error instanceof ClusterError)) return;
    // Nothing is trimmed, and the skipped numbers are no loss.
    if (error.code === 'forgotten') throw error;
    if (error.code !== 'restored') return;
    const { lastShared } = error;
    this.#rejections.push({ entries: this.#entries, history: this.history, lastShared });
    this.#entries = this.#entries.filter(({ seq }) => seq <= (lastShared ?? 0));
    this.history = undefined;
  }
}
