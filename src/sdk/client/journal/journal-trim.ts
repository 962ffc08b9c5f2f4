import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import type { StreamFilter } from '../../../common/journal-filter.ts';
import type { WriteOptions } from '../../session/call-options.ts';
import { writeFields } from '../arguments/call-options.ts';
import { all, boolean, integer, object, optional } from '../arguments/checks.ts';
import type { ClientSession } from '../transport/transport.ts';
import { hasOneStreamFilter, streamFilterFields } from './journal-checks.ts';

export type TrimOptions = WriteOptions &
  StreamFilter & {
    /** Trims only the entries before this sequence number. */
    readonly before?: number | undefined;
    /** Instead of `before`: trims only the entries of at least this age. */
    readonly olderThanMs?: number | undefined;
    /** Reports what would be trimmed, and changes nothing. */
    readonly dryRun?: boolean | undefined;
  };

export type TrimResult = {
  /** The number of trimmed entries. */
  readonly trimmed: number;
  /** Whether counting stopped early, so that the trim covers more entries than that. */
  readonly more: boolean;
  /** The consumers that had not processed all of them. */
  readonly consumers: readonly string[];
};

const selectionFields = {
  ...streamFilterFields,
  before: optional(integer(1)),
  olderThanMs: optional(integer(1)),
};
const checkTrim = all(
  object<TrimOptions>({ ...selectionFields, dryRun: optional(boolean), ...writeFields }),
  hasOneStreamFilter,
);

export async function trimEntries(
  session: ClientSession,
  options: TrimOptions,
): Promise<TrimResult> {
  checkTrim(options, 'log.trim: options');
  for (const [name, value] of Object.entries(options)) {
    if (name in selectionFields && value === undefined)
      throw new InvalidArgumentError(
        `log.trim: options.${name} is undefined, which would trim more entries; give it a value, or leave it out`,
      );
  }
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
