import type { HostContext } from './host-context.ts';
import type { ReadRejection } from './rejection.ts';

/** Thrown for requests that arrive while the cluster is being upgraded from version 0.1. */
export class UpgradingError extends Error {
  override readonly name = 'UpgradingError';
}

/** Explains why an upgrade is blocking reads and writes, or returns undefined if none is. */
export function describeUpgrade({
  applyLoop,
  host,
}: Pick<HostContext, 'applyLoop' | 'host'>): string | undefined {
  if (applyLoop.state.legacy === undefined) return undefined;
  const outdatedIds = host.view().membersBelow(1).join(', ');
  const reason =
    outdatedIds === ''
      ? 'try again in a moment'
      : `waiting for ${outdatedIds} to start with the new version`;
  return `the cluster is being upgraded: ${reason}`;
}

export function rejectIfUpgrading(
  context: Pick<HostContext, 'applyLoop' | 'host'>,
): ReadRejection | undefined {
  const detail = describeUpgrade(context);
  return detail === undefined ? undefined : { reason: 'level', detail };
}
