import { OldPlaces } from '../../machines/runtime/legacy/old-appends.ts';
import { isOldCommand } from '../../machines/runtime/legacy/old-command.ts';
import type { HostContext } from './host-context.ts';
import { entriesOf, type JournalSources } from './journal-reader.ts';
import type { HostRefusal } from './rejection.ts';

/** Thrown for requests that arrive while the cluster is being upgraded from version 0.1. */
export class Upgrading extends Error {
  override readonly name = 'UpgradingError';
}

/** Explains why an upgrade is blocking reads and writes, or returns undefined if none is. */
export function upgradeSentence({
  applyLoop,
  host,
}: Pick<HostContext, 'applyLoop' | 'host'>): string | undefined {
  if (applyLoop.state.old === undefined) return undefined;
  const old = host.view().membersBelow(1).join(', ');
  const reason =
    old === '' ? 'try again in a moment' : `waiting for ${old}, not known to run this version yet`;
  return `the cluster is being upgraded: ${reason}`;
}

export function upgradeRefusal(
  context: Pick<HostContext, 'applyLoop' | 'host'>,
): HostRefusal | undefined {
  const detail = upgradeSentence(context);
  return detail === undefined ? undefined : { reason: 'level', detail };
}

/**
 * Returns whether the snapshot, or the log after it, was written by version 0.1. Checking the first
 * command is enough, because legacy commands never follow current ones.
 */
export async function isOfBefore({
  state,
  log,
  timers,
}: Pick<JournalSources, 'state' | 'log' | 'timers'> & {
  readonly log: { readonly lastIndex: number };
}): Promise<boolean> {
  if (state.old !== undefined) return true;
  const isLogWhole = log.firstIndex <= state.appliedIndex + 1;
  if (!isLogWhole || state.clock.term > 0) return false;
  for await (const entry of entriesOf({ log, timers }, state.appliedIndex + 1, log.lastIndex)) {
    if (entry.kind === 'command') return isOldCommand(entry.payload);
  }
  return false;
}

/** Scans the log to locate the unarchived journal entries that a 0.1 snapshot refers to. */
export async function findOldPlaces({
  state,
  log,
  archive,
  timers,
}: Omit<JournalSources, 'archive'> & {
  readonly archive: { readonly lastSeq: number; readonly throughIndex: number };
}): Promise<void> {
  if (state.old === undefined) return;
  const { firstIndex } = log;
  const places = new OldPlaces(state.old.journal, { archive, firstIndex });
  if (places.fromIndex === undefined) return;
  for await (const entry of entriesOf({ log, timers }, places.fromIndex, state.appliedIndex)) {
    places.add(entry);
  }
  places.finish();
}
