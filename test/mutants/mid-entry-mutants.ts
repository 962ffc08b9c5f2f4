import { inFile, type Mutant, mutant } from './mutant.ts';

const loop = 'host/core/apply-loop.ts';
const pendingEntry = 'machines/runtime/apply/pending-entry.ts';

const entryMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  mutant(`half-applied entry: ${name}`, inFile(...edit));

/** Faults that reveal an entry whose application has paused. */
export const midEntryMutants: readonly Mutant[] = [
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
