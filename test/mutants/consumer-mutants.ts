import { inFile, type Mutant, withFocus } from './mutant.ts';

const pages = 'sdk/client/consumers/consumer-pages.ts';
const consumers = 'machines/journal/consumers.ts';
const overtaking = 'machines/journal/overtaking.ts';
const deletion = 'machines/journal/delete-stream.ts';
const removal = 'machines/journal/begin-removal.ts';
const search = 'host/consumers/unread-entries.ts';
const trim = 'requests/journal-trim.ts';

const rows: readonly (readonly [name: string, file: string, from: string, to: string])[] = [
  [
    'a rebuild ignores that it is overtaken',
    pages,
    'const { next, overtaken } = status;\n    if (overtaken)',
    'const { next } = status;\n    if (false)',
  ],
  ['a consumer reads past its loss', pages, 'asOf: this.#asOf', 'allowTruncated: true'],
  [
    'a rebuild accepts the lost starts of streams',
    overtaking,
    'needsStarts: true',
    'needsStarts: false',
  ],
  [
    'a rebuild needs the streams that were deleted before it',
    consumers,
    'next === 0 ? countRemovals(state) : undefined',
    'undefined',
  ],
  [
    'a consumer that moves back accepts the deleted streams',
    consumers,
    'next === 0 ? countRemovals(state) : undefined',
    'countRemovals(state)',
  ],
  [
    "an application's position accepts the deleted streams",
    'sdk/client/consumers/application-position.ts',
    ' && !isStrict',
    '',
  ],
  [
    'a waiting consumer passes a removed entry',
    'host/consumers/await-consumers.ts',
    'isOvertakenHere(sources, { name, stream, prefix, next: from })',
    'false',
  ],
  ['a quiet range hides a loss', search, ' && !isOvertakenHere(sources, consumer)', ''],
  [
    "a rebuild's quiet range hides a deleted stream from others",
    consumers,
    'Math.max(0, ...accepted.map(({ last }) => last))',
    '0',
  ],
  ['a quiet range outlives the start for which it holds', consumers, 'hasAccepted ?', 'false ?'],
  [
    'a consumer of the previous release passes the floor of a trim',
    overtaking,
    'groupFloors: [] }',
    'groupFloors: [], floors: journal.floors.constructor.empty() }',
  ],
  ['a consumer of the previous release stops at any rule', overtaking, 'ignoresRules ?', 'false ?'],
  [
    'a forced trim deletes a stream unnoticed at the previous level',
    trim,
    'overtaken === undefined',
    'true',
  ],
  ['a trim relies on its plan alone', overtaking, 'draft.require(isSpared,', 'draft.require(true,'],
  [
    'a trim takes further entries from an overtaken consumer',
    trim,
    'force !== true && consumers.length > 0',
    'false',
  ],
  [
    'a plan omits the consumers behind a floor',
    search,
    'mayShorten(journal, shared, trim.before) ?',
    'false ?',
  ],
  [
    'an old consumer passes the entries that it has missed',
    'machines/journal/consumer-starts.ts',
    'hasMissed ?',
    'false ?',
  ],
  ['an old consumer stops at an earlier floor', search, 'isExempt || isConcerned', 'isConcerned'],
  [
    'an old consumer passes later losses',
    removal,
    'consumerStarts.size === journal.consumers.size',
    'true',
  ],
  ['a deletion ends the exemption of an old consumer', removal, '.filter(mayLose)', ''],
  ['merged marks overtake an idle consumer', removal, 'removalsPerRenewal === 0', '1 === 1'],
  ['a renewal hides a loss', removal, ' && !isOvertakenIn(journal, consumer)', ''],
  ['a deletion takes the last entry from a consumer', deletion, 'next <= last', 'next < last'],
  ['a deletion keeps the last entry', deletion, 'last + 1', 'last'],
  [
    'a prefix grant forces past any consumer',
    deletion,
    'force ? listReaders',
    'false ? listReaders',
  ],
  ['a deletion ends at its plan', trim, 'stream === undefined || request.dryRun === true', 'true'],
];

/** Mutants of the rules that keep a consumer from passing a removed entry. */
export const consumerMutants: readonly Mutant[] = rows.map(([name, file, from, to]) =>
  withFocus('gateway')(`overtaking: ${name}`, inFile(file, from, to)),
);
