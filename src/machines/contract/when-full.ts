import { featureLevels } from '../../common/feature-levels.ts';
import type { Draft } from './draft.ts';

/**
 * How an operation is treated when a resource has run out. Apply enforces the memory quota and the
 * limit of the idempotency table, so a change to these rules needs a new feature level.
 */
export type WhenFull<Input> = {
  /**
   * Whether the operation frees a resource, finishes existing work or manages credentials. Such a
   * remedy is accepted when the disk or a write queue is full.
   */
  isRemedy(input: Input, level: number): boolean;
  /** The multiple of the memory quota up to which it may grow the state. `draft` has its changes. */
  quotaFactor(input: Input, draft: Draft): number;
  /**
   * The part of the idempotency table that its retry record may use:
   * - `share`: the caller's share.
   * - `reserve`: also the reserve, if the same holds for all operations of the transaction.
   * - `reserveForAll`: also the reserve, whatever else the transaction does.
   * - `spare`: if it is alone, only spare room, because it is safe to repeat without a record.
   */
  readonly recordRoom: 'share' | 'reserve' | 'reserveForAll' | 'spare';
};

export const unlimitedQuota = Number.POSITIVE_INFINITY;

/** A remedy, and exempt from the memory quota, if the input and the feature level meet the test. */
export const remedyIf = <Input>(
  isRemedy: (input: Input, level: number) => boolean,
): WhenFull<Input> => ({
  isRemedy,
  quotaFactor: (input, { level }) => (isRemedy(input, level) ? unlimitedQuota : 1),
  recordRoom: 'share',
});

/** The operation adds data, so every limit applies. */
export const refused: WhenFull<unknown> = remedyIf(() => false);

/** A remedy that only a full idempotency table stops. */
export const remedy: WhenFull<unknown> = remedyIf(() => true);

/** A remedy that may also use the reserve of the idempotency table. */
export const remedyWithReserve: WhenFull<unknown> = { ...remedy, recordRoom: 'reserve' };

/** Like `remedy` from the feature level `maintenanceRemedies` on, and like `refused` below it. */
export const maintenanceRemedy: WhenFull<unknown> = remedyIf(
  (_, level) => level >= featureLevels.maintenanceRemedies,
);
