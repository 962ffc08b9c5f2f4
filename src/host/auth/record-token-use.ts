import { operationsLevel } from '../../common/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { HostContext } from '../core/host-context.ts';

/** A token, and how long ago it was used. */
export type TokenUse = { readonly id: string; readonly ageMs: number };

export type TokenUseContext = Pick<HostContext, 'applyLoop' | 'requests'> & {
  readonly diskStatus: () => { readonly level: string };
};

/** Proposes the uses on the leader. Resolves with whether they were applied. */
export function proposeTokenUses(
  { applyLoop, requests, diskStatus }: TokenUseContext,
  uses: readonly TokenUse[],
): Promise<boolean> {
  // A member below this level would stop at the entry.
  if (applyLoop.state.level < operationsLevel) return Promise.resolve(false);
  // The space that is left on a full disk is reserved for remedies.
  if (diskStatus().level === 'full') return Promise.resolve(false);
  const operations = [{ op: 'auth.recordTokenUse', uses } as const];
  const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
  return new Promise(resolve => {
    requests.propose([command], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, resolve);
      else resolve(false);
    });
  });
}
