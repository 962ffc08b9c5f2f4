import { inFile, type Mutant, mutant } from './mutant.ts';

const loop = 'host/core/apply-loop.ts';
const ends = 'host/leases/unapplied-ends.ts';
const pendingEntry = 'machines/runtime/apply/pending-entry.ts';

const entryMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  mutant(`half-applied entry: ${name}`, inFile(...edit));

/** Faults that reveal an entry whose application has paused. */
export const midEntryMutants: readonly Mutant[] = [
  entryMutant(
    'a keep-alive renews a lease whose end is in the log',
    'host/write-path.ts',
    'unappliedEnds.add(commands,',
    'unappliedEnds.add([],',
  ),
  entryMutant('a keep-alive passes the release of its lock', ends, "op === 'keys.release' || ", ''),
  entryMutant(
    'a keep-alive passes its grant',
    ends,
    '(record === undefined) return false',
    '(record === undefined) return true',
  ),
  entryMutant(
    'job leases run out',
    'host/time/timekeeper.ts',
    'if (durationMs < 0) return',
    'return',
  ),
  entryMutant('reads do not wait', 'host/core/whole-state.ts', 'appliedIndex + 1', 'appliedIndex'),
  entryMutant('its index shows', pendingEntry, 'Object.assign(state, previousRoots);', ''),
  entryMutant(
    'its earlier changes are lost',
    pendingEntry,
    'Object.assign(state, this.#hiddenRoots)',
    'getRoots(state)',
  ),
  entryMutant(
    'listeners run',
    loop,
    'if (!this.state.isMidEntry) this.#announce',
    'this.#announce',
  ),
  entryMutant(
    'the next one starves reads',
    loop,
    'if (wasPaused) this.#isSliceOver',
    'if (false) this.#isSliceOver',
  ),
  entryMutant('a stop abandons it', loop, ' || this.state.isMidEntry', ''),
  entryMutant('a snapshot does not wait', 'host/core/snapshotter.ts', ' || isMidEntry', ''),
  entryMutant(
    'a worker gets its claims',
    'host/jobs/dispatcher.ts',
    'whenWhole(this.#context.applyLoop, run)',
    'run()',
  ),
  entryMutant(
    'watches read it',
    'host/core/machine-watch.ts',
    'if (this.#state.isMidEntry) return;',
    '',
  ),
];
