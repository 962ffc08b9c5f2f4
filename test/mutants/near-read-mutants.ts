import { inFile, type Mutant, withFocus } from './mutant.ts';

const nearMutant = withFocus('regions');

const pages = 'client/read/read-journal.ts';
const consumer = 'sdk/client/consumers/consumer.ts';
const consumerPages = 'sdk/client/consumers/consumer-pages.ts';
const withoutIndex = inFile(
  pages,
  '{ appliedIndex: minIndex, consistency }',
  '{ minIndex, consistency }',
);

/** Mutants of the reads that a follower serves because it is nearer than the leader. */
export const nearReadMutants: readonly Mutant[] = [
  nearMutant("near pages: the follower need not have the leader's index", withoutIndex),
  withFocus('restore')(
    'near pages: a lagging follower of a restored cluster supplies a page',
    withoutIndex,
  ),
  nearMutant(
    "near pages: the leader's bounds are combined with the follower's entries",
    inFile(
      pages,
      'this.#range) ? page : undefined;',
      'this.#range) ? { ...page, lastSeq: bounds.lastSeq } : undefined;',
    ),
  ),
  nearMutant(
    'near pages: the follower may have dropped entries that the leader keeps',
    inFile(pages, 'page.firstKept === bounds.firstKept', 'page.firstKept >= bounds.firstKept'),
  ),
  nearMutant(
    'near pages: the follower brings back expired entries',
    inFile(pages, 'page.firstKept === bounds.firstKept', 'page.firstKept <= bounds.firstKept'),
  ),
  nearMutant(
    "near pages: the follower's retention decides whether a stream is truncated",
    inFile(pages, ' || mayTruncationDiffer', ''),
  ),
  nearMutant(
    'near pages: the two steps may go to different clusters',
    inFile(pages, 'this.#calls.clusterId !== this.#clusterId', 'false'),
  ),
  nearMutant(
    "near consumers: a follower's own limits make entries count as gone",
    inFile(pages, 'from >= page.firstKept ? page', 'true ? page'),
  ),
  nearMutant(
    'near consumers: a page need not reflect the last commit',
    inFile(consumerPages, 'readAfter(commitIndex)', 'readAfter(0)'),
  ),
  nearMutant(
    'near consumers: a page may lag although the handler has worked since its commit',
    inFile(consumer, 'batch.entries.length === 0 || this.#reader.hasJustCommitted', 'true'),
  ),
  nearMutant(
    'near consumers: untilCaughtUp takes its end from a follower',
    inFile(
      'sdk/client/consumers/cluster-position.ts',
      'from: next }',
      'from: next, mayLag: true }',
    ),
  ),
  nearMutant(
    'near consumers: a page that ends before the position moves it back',
    inFile(consumerPages, 'page.last >= (request.from ?? 0)', 'true'),
  ),
  nearMutant(
    'near consumers: a follower reports that the consumer has moved',
    inFile('client/read/wait-nearby.ts', ' || outcomes.some(({ changed }) => changed)', ''),
  ),
  nearMutant(
    'near consumers: a wait stays at a server that gets no entries',
    inFile('client/read/wait-nearby.ts', "consistency: 'bounded',", "consistency: 'local',"),
  ),
  nearMutant(
    'nearest server: one that has not caught up serves reads',
    inFile('server/rpc/reads/readiness.ts', ' || isReplaying', ''),
  ),
  nearMutant(
    'relays: a leader that responds through one relay is moved to another',
    inFile('client/connection/leader-finder.ts', 'if (hasResponded(path.at(-1))) continue;', ''),
  ),
];
