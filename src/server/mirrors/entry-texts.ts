import type { Entry } from '../../consensus/state/types.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { commandTexts } from '../../machines/runtime/command-text.ts';
import { isOldCommand } from '../../machines/runtime/legacy/old-command.ts';
import { oldCommandText } from '../../machines/runtime/legacy/old-text.ts';

/** What an entry of the log says, for people: a line for each of those who share it. */
export function entryTexts({ kind, payload }: Pick<Entry, 'kind' | 'payload'>): readonly string[] {
  if (kind === 'noop') return ['NO-OP'];
  return isOldCommand(payload) ? [oldCommandText(payload)] : commandTexts(decodeCommand(payload));
}
