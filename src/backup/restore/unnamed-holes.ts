import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { DamagedObjectError } from '../target/objects.ts';

/*
 * A journal object from below feature level 18 does not name the state that made its holes. A state
 * records only the first and the last entry of each stream, so this check of the holes is partial.
 */

/** Thrown for an intact journal object that has a hole in place of an entry that the point shows. */
export class LaterHoleError extends DamagedObjectError {}

/** Lists the first number of each hole and the number after it. This form takes little memory. */
export const listHoleEdges = (batches: readonly ArchivedBatch[]): number[] =>
  batches.filter(isHole).flatMap(({ firstSeq, count }) => [firstSeq, firstSeq + count]);
