import { inFile, type Mutant, withFocus } from './mutant.ts';

const serviceMutant = withFocus('services');

const removal = 'machines/services/volumes/removal.ts';
const recovery = 'machines/services/volumes/recovery.ts';
const seedPlan = 'orchestrator/drivers/container/seed-plan.ts';

/** Mutants of the rules by which data is deleted only on request. */
export const keptDataMutants: readonly Mutant[] = [
  serviceMutant(
    'kept data: a removal forgets where the volumes are',
    inFile(
      'machines/services/scheduling/scheduling-rules.ts',
      'level >= featureLevels.keptVolumes) keep',
      'level < 0) keep',
    ),
  ),
  serviceMutant(
    'kept data: a removal during a move drops the writes on the target',
    inFile(
      'machines/services/volumes/moves.ts',
      'if (move.hasServed) keepBoth',
      'if (move.attempt < 0) keepBoth',
    ),
  ),
  serviceMutant(
    'kept data: a volume in use can be deleted',
    inFile(
      'machines/services/volumes/inventory.ts',
      "isInUse(fleet, volume) ? 'used' : 'kept'",
      "'kept'",
    ),
  ),
  serviceMutant(
    'kept data: the source of a move can be deleted',
    inFile(removal, "throw new Aborted('volumesInMove');", ';'),
  ),
  serviceMutant(
    'kept data: a restored cluster resumes a deletion',
    inFile('machines/services/machine.ts', '...dropInventory(', '...('),
  ),
  serviceMutant(
    'kept data: a deployment starts on a copy that is being deleted',
    inFile(recovery, '({ isDeleting }) => !isDeleting', '() => true'),
  ),
  serviceMutant(
    'kept data: a deployment guesses which of several copies is current',
    inFile(recovery, 'other !== copy &&', 'false &&'),
  ),
  serviceMutant(
    'kept data: a pod mounts a claim that is being deleted',
    inFile('machines/services/volumes/pinning.ts', 'if (deletedClaim !== undefined)', 'if (false)'),
  ),
  serviceMutant(
    'kept data: an agent deletes volumes without a request',
    inFile(
      'orchestrator/volumes/volume-inventory.ts',
      '({ isDeleting }) => isDeleting',
      '() => true',
    ),
  ),
  serviceMutant(
    'kept data: a deploy overwrites a file that the service has changed',
    inFile(seedPlan, "currentData })) ? 'copy' : 'keep'", "currentData })) ? 'copy' : 'copy'"),
  ),
  serviceMutant(
    'kept data: a rollback repeats a request to overwrite',
    inFile(seedPlan, ' && !overwriteIds.includes(overwriteId)', ''),
  ),
  serviceMutant(
    'kept data: a copy without its extended attributes counts as verified',
    inFile('orchestrator/volumes/archive-digest.ts', '    attributes,\n', ''),
  ),
  serviceMutant(
    'kept data: a copy with its data at other offsets counts as verified',
    inFile('orchestrator/volumes/content-hash.ts', 'if (offset !== this.#dataEnd)', 'if (false)'),
  ),
];
