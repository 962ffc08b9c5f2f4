import { wait } from '../../common/platform/system.ts';
import type { ConsumerHandler } from '../../sdk/client/consumers/consumer-options.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Application } from './application.ts';

type Database = {
  readonly next: number;
  readonly history: string | null;
  /** The entries that were applied, or that an operator has skipped after a trim. */
  readonly seqs: readonly number[];
};

/** An application's database that holds a consumer's position, and sometimes returns to a backup. */
export class ReadModel {
  readonly #env: Environment;
  #database: Database = { next: 1, history: null, seqs: [] };
  #backup = this.#database;

  constructor(env: Environment) {
    this.#env = env;
  }

  get database(): Database {
    return this.#database;
  }

  /** The database never returns to a position before this one. */
  get lowestPosition(): number {
    return this.#backup.next;
  }

  /** The handler ignores its signal, as a paused process does. */
  createHandler({ random, stopping }: Application): ConsumerHandler {
    const { coverage, options } = this.#env;
    return async (entries, { from, end, history = null }) => {
      if (!stopping.aborted) await wait(random.delay(options.timings.electionTimeoutMs));
      if (this.#database.next !== from) throw new Error('the position has changed');
      this.#extend(
        { next: end, history },
        entries.map(({ seq }) => seq),
      );
      if (stopping.aborted) return;
      if (random.chance(0.3)) this.#backup = this.#database;
      if (random.chance(0.1)) throw new Error('the connection broke after the commit');
      if (!random.chance(0.2)) return;
      this.#database = this.#backup;
      coverage.increment('read model restored');
    };
  }

  skipTo(next: number): void {
    const from = this.#database.next;
    const skipped = Array.from({ length: next - from }, (_, offset) => from + offset);
    this.#extend({ next, history: null }, skipped);
  }

  #extend(position: Omit<Database, 'seqs'>, added: readonly number[]): void {
    const { seqs } = this.#database;
    const isNew = added.every(seq => seq > (seqs.at(-1) ?? 0));
    if (!isNew) this.#env.fail(`the read model got the entries ${added} twice`);
    this.#database = { ...position, seqs: [...seqs, ...added] };
  }
}
