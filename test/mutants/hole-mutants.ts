import { inFile, type Mutant, withFocus } from './mutant.ts';

const downloadMutant = withFocus('limits');
const holeMutant = withFocus('losses');
const holesState = 'host/journal/holes-state.ts';
const laterTrims = 'host/journal/later-trims.ts';
const source = 'server/snapshot/snapshot-source.ts';
const fetcher = 'server/snapshot/snapshot-fetcher.ts';

/** Each lets a state read the holes of a later one, or joins the parts of two snapshot files. */
export const holeMutants: readonly Mutant[] = [
  downloadMutant(
    'download: a source resumes a different file',
    inFile(source, 'request.fingerprint === fingerprint', "request.fingerprint !== ''"),
  ),
  downloadMutant(
    'download: a part without a fingerprint resumes at another source',
    inFile(fetcher, 'partial.source === source ?', 'source ?'),
  ),
  downloadMutant(
    'holes: a download ignores the state that made them',
    inFile(fetcher, 'await archive.raiseHolesState(readTrimState(reply.holesState));', ''),
  ),
  downloadMutant(
    'holes: a source names its own state although its files are ahead',
    inFile(
      holesState,
      'return holesState !== undefined && holesState.index > state.appliedIndex',
      'return false',
    ),
  ),
  holeMutant(
    'holes: a purge names no state',
    inFile(
      'host/retention/journal-purger.ts',
      'await archive.raiseHolesState(sweep.trimState)',
      'void 0',
    ),
  ),
  holeMutant(
    'holes: a compaction names no state',
    inFile('host/journal/compactor.ts', 'nameTrimState(maker)', 'undefined'),
  ),
  holeMutant(
    'holes: a repair names no state',
    inFile('host/journal/journal-repair.ts', 'nameTrimState(state)', 'undefined'),
  ),
  holeMutant(
    'holes: an earlier state reads them through the index',
    inFile('host/journal/journal-selection.ts', 'requireExplained(rest.firstSeq);', ''),
  ),
  holeMutant(
    'holes: an earlier state reads them without a filter',
    inFile('host/journal/journal-page.ts', "'data' in chunk && isHole(chunk)", 'false'),
  ),
  holeMutant(
    'holes: an uncommitted log reaches their state by its length',
    inFile(
      holesState,
      'this.#missing.trimMark === getTrimMark(getJournalState(this.#state))',
      'this.#missing.index <= this.#state.appliedIndex',
    ),
  ),
  holeMutant(
    'holes: a recovery ignores the state in the manifest',
    inFile(laterTrims, 'if (hasReachedHolesState && ', 'if ('),
  ),
  holeMutant(
    'holes: a recovery trusts a manifest without a state',
    inFile(laterTrims, ' && ends.findInHoles(edges) === undefined', ''),
  ),
  holeMutant(
    'holes: a recovery forgets a later trim of the whole journal',
    inFile(laterTrims, "apply(state, [{ op: 'journal.trim', before }])", 'void 0'),
  ),
];
