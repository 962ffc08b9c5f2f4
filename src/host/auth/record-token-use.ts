import { proposeRecord, type RecordContext } from './propose-record.ts';

/** A token, and how long ago it was used. */
export type TokenUse = { readonly id: string; readonly ageMs: number };

/** Proposes the uses on the leader. Resolves with whether they were applied. */
export const proposeTokenUses = (
  context: RecordContext,
  uses: readonly TokenUse[],
): Promise<boolean> => proposeRecord(context, { op: 'auth.recordTokenUse', uses });
