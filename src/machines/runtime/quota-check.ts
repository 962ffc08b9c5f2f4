import { quotaAbortReason } from '../../common/errors/quota-error.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { jobsSlot } from '../jobs/state.ts';
import { compactToRevision, keysSlot, newestRevision } from '../kv/state.ts';
import { servicesSlot } from '../services/state.ts';
import {
  bookkeepingBytes,
  historyReserveBytes,
  type MeteredState,
  totalMachineBytes,
} from './memory-usage.ts';
import type { Operation } from './registry.ts';
import { isRemedy } from './remedies.ts';
import type { Transaction } from './transaction.ts';

/**
 * A job's result, error or progress is accepted until memory use reaches this multiple of the
 * quota.
 */
const jobOutputQuotaFactor = 1.25;
/** Job output up to this size is always accepted, so workers can drain a queue of any size. */
const smallOutputMaxBytes = 256;
const unlimitedFactor = Number.POSITIVE_INFINITY;

/**
 * Creates the quota check for a transaction that has not started yet. The check throws Aborted if
 * the transaction has grown the state and the result exceeds the quota.
 *
 * The check runs during apply, after deduplication, against a quota from the log. So all replicas
 * agree, writes in flight cannot overshoot, and a retry of a committed write gets its first result.
 */
export function createQuotaCheck(
  state: MeteredState & { readonly level: number },
  { success, failure }: Transaction,
): ((draft: Draft) => void) | undefined {
  const { quotaBytes } = state;
  if (quotaBytes === undefined) return undefined;
  const beforeBytes = totalMachineBytes(state.states);
  return draft => {
    const afterBytes = totalMachineBytes(draft.states);
    if (afterBytes <= beforeBytes) return;
    const neededBytes = afterBytes + bookkeepingBytes(state);
    const exceedsQuota = (operation: Operation): boolean =>
      neededBytes > quotaBytes * getQuotaFactor(draft, operation, state.level);
    if (neededBytes > quotaBytes && (draft.succeeded ? success : failure).some(exceedsQuota)) {
      throw new Aborted(quotaAbortReason(neededBytes, quotaBytes));
    }
    reclaimHistory(draft, historyReserveBytes(state) + Math.max(0, quotaBytes - neededBytes));
  };
}

/**
 * History keeps its newest revision regardless of size, so a large range delete frees nothing until
 * the next write to a key. Compact that revision as soon as other state needs its memory.
 */
function reclaimHistory(draft: Draft, availableBytes: number): void {
  const keys = draft.get(keysSlot);
  if (keys.history.bytes <= availableBytes) return;
  draft.set(keysSlot, compactToRevision(keys, newestRevision(keys)));
}

/** The multiple of the quota up to which an operation may grow the state. */
export function getQuotaFactor(draft: Draft, operation: Operation, level: number): number {
  switch (operation.op) {
    case 'jobs.finish':
      return hasLargeOutput(operation) ? jobOutputQuotaFactor : unlimitedFactor;
    case 'jobs.settle':
      return operation.words.some(hasLargeOutput) ? jobOutputQuotaFactor : unlimitedFactor;
    case 'bullmq.move':
      return hasLargeBullOutput(operation) ? jobOutputQuotaFactor : unlimitedFactor;
    case 'bullmq.update':
      return jobOutputQuotaFactor;
    case 'bullmq.configure':
    case 'jobs.configure':
    case 'jobs.configureGroups':
      // An operator must be able to pause a queue that has jobs, or shorten its retention.
      return draft.get(jobsSlot).table.queue(operation.queue) === undefined ? 1 : unlimitedFactor;
    case 'services.scale':
      // Scaling down grows the state at first: it keeps the previous plan for a rollback.
      return addsInstances(draft) ? 1 : unlimitedFactor;
    case 'journal.append':
      // The journal is on disk. Memory holds only a table of bounded size.
      return unlimitedFactor;
    default:
      return isRemedy(operation, level) ? unlimitedFactor : 1;
  }
}

type JobOutput = { readonly id: string } & {
  readonly [Field in 'result' | 'error' | 'progress' | 'details']?: string | undefined;
};

const hasLargeOutput = ({ result, error, progress, details = '' }: JobOutput): boolean =>
  (result ?? error ?? progress ?? '').length + details.length > smallOutputMaxBytes;

const hasLargeBullOutput = ({ to, failure }: Extract<Operation, { op: 'bullmq.move' }>): boolean =>
  (to.type === 'completed' ? to.result : '').length +
    `${failure?.reason ?? ''}${failure?.stacktrace ?? ''}${failure?.details ?? ''}`.length >
  smallOutputMaxBytes;

const addsInstances = (draft: Draft): boolean =>
  draft.get(servicesSlot).instances.size > draft.before(servicesSlot).instances.size;
