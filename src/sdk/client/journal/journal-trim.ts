import { RequestProblem } from '../../../api/core/problem.ts';
import { trimReserveMs } from '../../../common/consumer-limits.ts';
import { startTimeLimit } from '../../../common/platform/time-limit.ts';
import type { WriteOptions } from '../../session/call-options.ts';
import { writeFields } from '../arguments/call-options.ts';
import { all, boolean, exactOptional, integer, object, optional } from '../arguments/checks.ts';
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
    /**
     * Deletes entries that a consumer has not processed, which stops that consumer. By default, the
     * trim waits for it within `timeoutMs`, and then fails with `consumerBehind`.
     */
    readonly force?: boolean | undefined;
    /**
     * Accepts that `prefix` covers other names, as `customers/17` covers `customers/170`, or that the
     * trim deletes entries that a retention rule keeps. By default, it fails with `unconfirmedLoss`.
     */
    readonly confirm?: boolean | undefined;
  };

export type TrimResult = {
  /** The number of trimmed entries. */
  readonly trimmed: number;
  /** Whether counting stopped early, so that the trim covers more entries than that. */
  readonly more: boolean;
  /** With `dryRun` or `force`, the consumers that had not processed all of them. */
  readonly consumers: readonly string[];
  /** With `dryRun`, the reasons for which the trim needs `confirm`, if any. */
  readonly losses?: readonly string[];
};

const checkTrim = all(
  object<TrimOptions>({
    ...streamFilterFields,
    before: exactOptional(integer(1)),
    olderThanMs: exactOptional(integer(1)),
    dryRun: exactOptional(boolean),
    force: optional(boolean),
    confirm: optional(boolean),
    ...writeFields,
  }),
  hasOneStreamFilter,
);

export async function trimEntries(
  session: ClientSession,
  options: TrimOptions,
): Promise<TrimResult> {
  checkTrim(options, 'log.trim: options');
  const { stream, prefix, before, olderThanMs, dryRun, force, confirm } = options;
  const request = { stream, prefix, before, olderThanMs, dryRun, force, confirm };
  const timeLeftMs = startTimeLimit(options.timeoutMs ?? session.timeoutMs);
  for (;;) {
    try {
      const body = await session.write(
        { ...options, timeoutMs: timeLeftMs() },
        (transport, attempt) => transport.trimEntries(request, attempt),
      );
      const { trimmed, more = false, consumers = [], losses } = body;
      return { trimmed, more, consumers, ...(losses && { losses }) };
    } catch (error) {
      // A gateway waits only for the time of one attempt, which can be less than that of the call.
      const isBehind = error instanceof RequestProblem && error.code === 'consumerBehind';
      if (!isBehind || timeLeftMs() < 3 * trimReserveMs) throw error;
    }
  }
}
