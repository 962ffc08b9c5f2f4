import { inFile, type Mutant, withFocus } from './mutant.ts';

const serviceMutant = withFocus('services');

const pinning = 'machines/services/volumes/pinning.ts';
const moves = 'machines/services/volumes/moves.ts';
const startMove = 'machines/services/volumes/start-move.ts';
const dependencies = 'machines/services/dependencies.ts';

/** Mutants of the rules that keep data with its service, and of dependencies between units. */
export const volumeMutants: readonly Mutant[] = [
  serviceMutant(
    'volumes: former users restart while a move waits for them to stop',
    inFile(pinning, "phase === 'stopping' || phase === 'reverting'", "phase === 'reverting'"),
  ),
  serviceMutant(
    'volumes: an instance starts away from its data',
    inFile(pinning, 'return { requiredNode: nodes[0] ?? groupVolume.node };', 'return {};'),
  ),
  serviceMutant(
    'volumes: units that share a volume are placed independently',
    inFile(pinning, 'if (units.length === 1 && !isShared) return', 'if (units.length > 0) return'),
  ),
  serviceMutant(
    'volumes: an instance starts while its data is being copied',
    inFile(pinning, "move.phase !== 'starting' &&", "move.phase === 'reverting' &&"),
  ),
  serviceMutant(
    'volumes: two versions run at once on a volume that the image declares',
    inFile(pinning, 'return hasImageVolume ?', 'return false ?'),
  ),
  serviceMutant(
    'volumes: the copy begins while an instance still writes',
    inFile(moves, 'if (runningUsers.length > 0) return;', ''),
  ),
  serviceMutant(
    'volumes: the result of an earlier attempt completes a copy',
    inFile(moves, ' || move.attempt !== result.attempt', ''),
  ),
  serviceMutant(
    'volumes: a rollback keeps the generation of the failed copy',
    inFile(moves, '{ node, generation, message,', '{ node, message,'),
  ),
  serviceMutant(
    'volumes: the old copy is discarded before the new instance is healthy',
    inFile(moves, "fleet.volumes.setMove({ ...move, phase: 'starting' });", 'commit(fleet, move);'),
  ),
  serviceMutant(
    'volumes: a drain repeats a failed move forever',
    inFile(startMove, '({ hasMoveFailed }) => hasMoveFailed', '() => false'),
  ),
  serviceMutant(
    'volumes: deployments from an earlier feature level are not pinned',
    inFile(
      'machines/services/update.ts',
      'adoptExistingVolumes(fleet, state.decisions.values())',
      'fleet.volumes.enable()',
    ),
  ),
  serviceMutant(
    'volumes: a service starts although its dependency has failed',
    inFile(dependencies, ' && progress?.hasFailed !== true', ''),
  ),
  serviceMutant(
    'volumes: scaling a service copies the database in its unit',
    inFile(dependencies, 'if (affectedService !== undefined)', 'if (affectedService === null)'),
  ),
  serviceMutant(
    'volumes: a restored cluster resumes a move and discards the live copy',
    inFile('machines/services/machine.ts', 'dropMoves(state)', 'state'),
  ),
  serviceMutant(
    'volumes: the first healthy user discards the old copy',
    inFile(moves, 'fleet.volumes.setMove({ ...move, hasServed: true });', 'commit(fleet, move);'),
  ),
  serviceMutant(
    'volumes: a rollback drops the writes of a healthy instance',
    inFile(moves, 'if (move.hasServed) {', 'if (move.attempt < 0) {'),
  ),
  serviceMutant(
    'volumes: an unrecorded volume from an earlier feature level gets a new name',
    inFile(
      'machines/services/volumes/claims.ts',
      'mayExist ? 0 : fleet.nextToken()',
      'fleet.nextToken()',
    ),
  ),
  serviceMutant(
    'volumes: a failed start releases a bind mount that holds data',
    inFile('machines/services/volumes/claims.ts', ' || volume.isUsed || ', ' || '),
  ),
];
