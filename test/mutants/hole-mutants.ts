import { inFile, type Mutant, withFocus } from './mutant.ts';

const downloadMutant = withFocus('limits');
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
    inFile('host/journal/holes-state.ts', 'holesState.index > state.appliedIndex', 'false'),
  ),
];
