import type { Entry } from '../../consensus/state/types.ts';
import { decodeCommand } from '../../machines/runtime/command.ts';
import { formatCommand } from '../../machines/runtime/encoding/command-text.ts';
import { isLegacyCommand } from '../../machines/runtime/legacy/old-command.ts';
import { formatLegacyCommand } from '../../machines/runtime/legacy/old-text.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import type { Result } from '../../machines/runtime/result.ts';

/** Formats a log entry as text, with one line for each request batched in it. */
export function formatEntry(
  { kind, payload }: Pick<Entry, 'kind' | 'payload'>,
  results?: readonly Result[],
): readonly string[] {
  if (kind === 'noop') return ['NO-OP'];
  return isLegacyCommand(payload)
    ? [formatLegacyCommand(payload)]
    : formatCommand(decodeCommand(payload), results);
}

/** Formats an applied entry as single lines, each with the prefix for its outcome. */
export function formatAppliedEntry(
  entry: Pick<Entry, 'kind' | 'payload'>,
  items: readonly AppliedItem[],
): { readonly prefix: string; readonly text: string }[] {
  const results = items.map(({ result }) => result);
  return formatEntry(entry, results).flatMap((lines, offset) =>
    lines.split('\n').map(text => ({ prefix: noEffectPrefix(items[offset]), text })),
  );
}

/** Returns the prefix that marks a request without effect, so that readers can skip its line. */
function noEffectPrefix(item: AppliedItem | undefined): string {
  if (item === undefined || item.hadEffect) return '';
  const { type } = item.result;
  return type === 'done' || type === 'remembered' ? 'REPEATED ' : 'REFUSED ';
}
