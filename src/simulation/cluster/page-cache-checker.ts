import type { CreatedHost } from '../../host/create-host.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { findEntryStart } from '../../host/journal/trimmed-entries.ts';
import { countRemovals } from '../../machines/journal/removals.ts';
import type { Environment } from './environment.ts';

/** Checks that removed entries leave a server's page cache, and that an installed snapshot empties it. */
export class PageCacheChecker {
  readonly #id: string;
  readonly #env: Environment;
  #removalCount: number | undefined;

  constructor(id: string, env: Environment) {
    this.#id = id;
    this.#env = env;
  }

  checkApplied(host: CreatedHost): void {
    if (countHostRemovals(host) !== this.#removalCount) this.#checkRetained(host);
    else if (host.pages.sizeBytes > 0)
      this.#env.coverage.increment('entry applied beside cached pages');
  }

  checkEmpty(host: CreatedHost): void {
    this.#removalCount = countHostRemovals(host);
    if (host.pages.sizeBytes > 0)
      this.#env.fail(`${this.#id} caches pages that may hold removed entries`);
  }

  #checkRetained(host: CreatedHost): void {
    this.#removalCount = countHostRemovals(host);
    const journal = getJournalState(host.applyLoop.state);
    for (const { seq, stream } of host.pages.listItems())
      if (seq < Math.max(journal.firstSeq, journal.expiredBefore, findEntryStart(journal, stream)))
        this.#env.fail(`${this.#id} caches the removed entry ${seq}`);
  }
}

const countHostRemovals = ({ applyLoop }: CreatedHost): number =>
  countRemovals(getJournalState(applyLoop.state));
