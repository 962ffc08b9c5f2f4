import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('gateway');

/** Mutants of the journal's streams, consumers, histories and index. */
export const streamMutants: readonly Mutant[] = [
  mutant(
    'streams: a conditional append ignores its condition',
    inFile('machines/journal/appends.ts', 'after === last,', 'true,'),
  ),
  mutant(
    'streams: a conditional append accepts a number from before a restore',
    inFile('machines/journal/appends.ts', '!findDivergence(before, history, after)', 'true'),
  ),
  mutant(
    'streams: the smaller weights apply below their feature level',
    inFile('machines/journal/stream-map.ts', 'level < featureLevels.packedStreams', 'level < 0'),
  ),
  mutant(
    'streams: a trim of a prefix forgets the other streams of a page',
    inFile('machines/journal/stream-map.ts', ' || !isInRange(name, range)) kept', ') kept'),
  ),
  mutant(
    'streams: a name is found within the row of another stream',
    inFile('machines/journal/stream-rows.ts', 'if (start !== match) continue;', 'start = match;'),
  ),
  mutant(
    'scan: the pages come from two histories',
    inFile('sdk/client/journal/journal-scan.ts', 'history = page.history;', ''),
  ),
  mutant(
    'after: a deleted stream counts as unchanged',
    inFile('machines/journal/losses.ts', 'return emptyStreamLoss', 'return undefined'),
  ),
  mutant(
    'after: a stream that began again continues the old one',
    inFile('machines/journal/losses.ts', 'after < record.first', 'false'),
  ),
  mutant(
    'after: an entry beyond the end of the stream is accepted',
    inFile('machines/journal/losses.ts', 'after > record.last', 'false'),
  ),
  mutant(
    'after: the loss of the next entry goes unnoticed',
    inFile(
      'machines/journal/losses.ts',
      'Math.max(from, record.first)',
      'Math.max(from + 1, record.first)',
    ),
  ),
  mutant(
    'after: a trim up to the snapshot counts as a loss',
    inFile(
      'machines/journal/losses.ts',
      'Math.max(from, record.first)',
      'Math.max(from - 1, record.first)',
    ),
  ),
  mutant(
    'after: a trim during the read goes unnoticed',
    inFile('host/journal/journal-queries.ts', 'earlierLoss ?? check(through)', 'earlierLoss'),
  ),
  mutant(
    'after: only the first page of a scan is checked',
    inFile(
      'sdk/client/journal/journal-scan.ts',
      'toStart({ from: page.next, asOf: page.asOf, continuesStream })',
      '{ after: undefined, from: page.next, allowTruncated: true }',
    ),
  ),
  mutant(
    "consumers: the application's position is accepted after a restore has taken it back",
    inFile('sdk/client/consumers/application-position.ts', 'from: next, history,', 'from: next,'),
  ),
  mutant(
    'read-ahead: a consumer gets entries that were trimmed before its commit',
    inFile('sdk/client/consumers/read-ahead.ts', ' && this.#epoch === previousEpoch', ''),
  ),
  mutant(
    'read-ahead: a consumer gets entries that its handler trimmed after the commit',
    inFile('sdk/client/consumers/read-ahead.ts', 'this.#confirmation === confirmation', 'false'),
  ),
  mutant(
    "read-ahead: the journal's epoch ignores trims of streams",
    inFile('host/journal/journal-epoch.ts', 'countTrims(journal)', '0'),
  ),
  mutant(
    'read-ahead: a consumer ignores that it was moved',
    inFile('sdk/client/consumers/read-ahead.ts', 'from !== this.#from || ', ''),
  ),
  mutant(
    'streams: a trim forgets a stream that still has an entry',
    inFile(
      'machines/journal/streams.ts',
      'withoutEnded(range, before)',
      'withoutEnded(range, before + 1)',
    ),
  ),
  mutant(
    'consumers: a wait passes a waiting entry',
    inFile('host/consumers/await-consumers.ts', 'ready ? from : lastSeq + 1', 'lastSeq + 1'),
  ),
  mutant(
    'consumers: a wait continues in another history',
    inFile('host/consumers/await-consumers.ts', 'history !== currentHistory(journal)', 'false'),
  ),
  mutant(
    'consumers: a late error is shown at another entry',
    inFile('machines/journal/consumers.ts', 'consumer.next === next', 'true'),
  ),
  mutant(
    'streams: a consumer commits a batch twice',
    inFile('machines/journal/consumers.ts', 'from === consumer.next', 'true'),
  ),
  mutant(
    'streams: a consumer commits entries that a restore took back',
    inFile('machines/journal/consumers.ts', 'history, next - 1)', 'undefined, 0)'),
  ),
  mutant(
    'streams: a grouped read trusts a batch from before level 15',
    inFile('host/journal/journal-page.ts', 'firstSeq >= validFrom', 'firstSeq'),
  ),
  mutant(
    'streams: a reader continues past a restore',
    inFile(
      'host/journal/journal-queries.ts',
      'request.history, reachedSeq',
      'undefined, reachedSeq',
    ),
  ),
  mutant(
    'streams: a tail continues in another history',
    inFile('host/journal/journal-queries.ts', 'history !== currentHistory(journal)', 'false'),
  ),
  mutant(
    'streams: a forgotten stream reads as complete',
    inFile(
      'host/journal/journal-selection.ts',
      'getJournalState(sources.state).forgottenBefore',
      '1',
    ),
  ),
  mutant(
    'streams: the index assumes that times never go back',
    inFile(
      'storage/archive/index/run-writer.ts',
      'Math.min(summary.minMs, minMs)',
      'summary.minMs < Number.MAX_VALUE ? summary.minMs : minMs',
    ),
  ),
  mutant(
    'streams: an indexed read skips the checksum',
    inFile('storage/fs/frames.ts', 'crc32(payloads, previousCrc) === lastCrc', 'true'),
  ),
  mutant(
    'streams: an index outlives its archive file',
    inFile('storage/archive/archive-file-set.ts', 'await this.index.remove(path);', ''),
  ),
  mutant(
    'streams: a read by time trusts the period of a merged run',
    inFile('storage/archive/index/archive-index.ts', 'part, count, period)', 'part, count)'),
  ),
  mutant(
    'streams: a merged run outlives one of its files',
    inFile('storage/archive/index/archive-index.ts', 'await this.#store.deleteObsolete();', ''),
  ),
  mutant(
    'streams: a merge continues after one of its files was rewritten',
    inFile('storage/archive/index/run-store.ts', 'this.#cancel(merge);', ';'),
  ),
  mutant(
    'streams: a start keeps a merged run of other files',
    inFile('storage/archive/index/tree.ts', ' || basename(parent.path) !== name', ''),
  ),
  mutant(
    'streams: a page of the index is used without its checksum',
    inFile('storage/archive/index/run.ts', 'at < count; at += 1', 'at < 0; at += 1'),
  ),
  mutant(
    'streams: a part of a log entry is served without its checksum',
    inFile('host/journal/log-selection.ts', '=== checksum;', '>= 0;'),
  ),
];
