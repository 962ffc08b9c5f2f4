import type { Entry } from '../../consensus/state/types.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { commandTexts } from '../../machines/runtime/command-text.ts';
import { isOldCommand } from '../../machines/runtime/legacy/old-command.ts';
import { oldCommandText } from '../../machines/runtime/legacy/old-text.ts';

/** Formats a log entry as text, with one line for each request batched in it. */
export function entryTexts({ kind, payload }: Pick<Entry, 'kind' | 'payload'>): readonly string[] {
  if (kind === 'noop') return ['NO-OP'];
  return isOldCommand(payload) ? [oldCommandText(payload)] : commandTexts(decodeCommand(payload));
}
