import type { WriteOptions } from '../../session/call-options.ts';
import { writeFields } from '../arguments/call-options.ts';
import { all, boolean, exactOptional, integer, object } from '../arguments/checks.ts';
import type { ClientSession } from '../transport/transport.ts';
import { hasOneStreamFilter, type StreamSelection, streamFilterFields } from './journal-checks.ts';

export type TrimOptions = WriteOptions &
  StreamSelection & {
    /** Trims only the entries before this sequence number. */
    readonly before?: number;
    /** Instead of `before`: trims only the entries of at least this age. */
    readonly olderThanMs?: number;
    /** Reports what would be trimmed, and changes nothing. */
    readonly dryRun?: boolean;
  };

export type TrimResult = {
  /** The number of trimmed entries. */
  readonly trimmed: number;
  /** Whether counting stopped early, so that the trim covers more entries than that. */
  readonly more: boolean;
  /** The consumers that had not processed all of them. */
  readonly consumers: readonly string[];
};

const checkTrim = all(
  object<TrimOptions>({
    ...streamFilterFields,
    before: exactOptional(integer(1)),
    olderThanMs: exactOptional(integer(1)),
    dryRun: exactOptional(boolean),
    ...writeFields,
  }),
  hasOneStreamFilter,
);

export async function trimEntries(
  session: ClientSession,
  options: TrimOptions,
): Promise<TrimResult> {
  checkTrim(options, 'log.trim: options');
  const { stream, prefix, before, olderThanMs, dryRun } = options;
  const {
    trimmed,
    more = false,
    consumers = [],
  } = await session.write(options, (transport, attempt) =>
    transport.trimEntries({ stream, prefix, before, olderThanMs, dryRun }, attempt),
  );
  return { trimmed, more, consumers };
}
