import type { CreatedHost } from '../../host/create-host.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { countRemovals } from '../../machines/journal/removals.ts';
import type { Environment } from './environment.ts';

/** Checks that a removal of entries, or an installed snapshot, empties a server's page cache. */
export class PageCacheChecker {
  readonly #id: string;
  readonly #env: Environment;
  #removalCount: number | undefined;

  constructor(id: string, env: Environment) {
    this.#id = id;
    this.#env = env;
  }

  checkApplied(host: CreatedHost): void {
    if (countHostRemovals(host) !== this.#removalCount) this.checkEmpty(host);
    else if (host.pages.sizeBytes > 0)
      this.#env.coverage.increment('entry applied beside cached pages');
  }

  checkEmpty(host: CreatedHost): void {
    this.#removalCount = countHostRemovals(host);
    if (host.pages.sizeBytes > 0)
      this.#env.fail(`${this.#id} caches pages that may hold removed entries`);
  }
}

const countHostRemovals = ({ applyLoop }: CreatedHost): number =>
  countRemovals(getJournalState(applyLoop.state));
