import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('gateway');
const [cache, run] = ['host/journal/page-cache.ts', 'host/journal/entry-run.ts'];

/** Mutants of the cache of journal pages. */
export const pageCacheMutants: readonly Mutant[] = [
  mutant(
    'page cache: a trim leaves its entries in memory',
    inFile(cache, 'this.reset();', 'return;'),
  ),
  mutant(
    'page cache: an erasure leaves the names of streams in memory',
    inFile(cache, 'journal.trims === known.trims ?', 'true ?'),
  ),
  mutant(
    'page cache: a restore keeps the pages',
    inFile(cache, 'journal.histories === known.histories;', 'true;'),
  ),
  mutant(
    'page cache: a read that began before a trim stores its entries',
    inFile(cache, ' && generation === this.#generation', ''),
  ),
  mutant(
    'page cache: a deletion leaves the blocks of its stream',
    inFile(cache, ', ...blocks]', ']'),
  ),
  mutant(
    'page cache: a deletion leaves the grouped run of its stream',
    inFile(cache, 'toStreamKey(stream, true), ', ''),
  ),
  mutant(
    'page cache: expired entries are cached',
    inFile(cache, 'firstSeq < journal.expiredBefore', 'firstSeq < -journal.expiredBefore'),
  ),
  mutant(
    'page cache: a read by time is served from a run',
    inFile(cache, '(prefix ?? sinceMs ?? untilMs)', '(prefix ?? untilMs)'),
  ),
  mutant(
    'page cache: a run is continued across a gap',
    inFile(cache, 'firstSeq <= known.lastSeq + 1 &&', ''),
  ),
  mutant(
    'page cache: a run is continued within an append',
    inFile(cache, ' && !page.endsWithinGroup', ''),
  ),
  mutant(
    'page cache: a page lacks the entries that were appended since it was cached',
    inFile(run, 'this.#lastSeq >= lastSeq ||', 'true ||'),
  ),
  mutant(
    'page cache: a page lacks the entries before its run',
    inFile(run, 'this.firstSeq <= firstSeq ||', 'true ||'),
  ),
  mutant(
    'page cache: a page that starts within an append lacks the rest of it',
    inFile(run, ' || this.#getSeqAfter(start) > firstSeq', ''),
  ),
  withFocus('clients')(
    'page cache: the host does not report applied entries',
    inFile('host/create-host.ts', 'services.pages.onApplied(state);', ''),
  ),
];
