import { toAddOperation } from '../api/jobs/add-operation.ts';
import { isUnsupported } from '../api/jobs/job-notes.ts';
import { isTracedAppend, withoutTrace } from '../api/journal/append-operation.ts';
import type { ClusterClient, TransactOptions } from '../client/cluster-client.ts';
import type { TransactResponse } from '../client/write/transact-response.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import { hasUnsetCount, withDefaultCounts } from '../machines/jobs/settings.ts';
import type { Operation } from '../machines/runtime/registry.ts';
import type { Transaction } from '../machines/runtime/transaction.ts';

/*
 * `requests` holds the requests that take more than one call of a cluster client, or that adapt to
 * older servers. The gateway's handlers and the SDK's gRPC transport share them. Writes enter here.
 */

/**
 * Sends a transaction. Below feature level 13, sends it again without the trace contexts and error
 * details of its jobs, which must not keep them from being added or reported. Below level 14, the
 * counts that a queue's `keep` omits get their defaults. Below level 17, appends lose their traces.
 * All attempts share the timeout.
 */
export function sendToCluster(
  client: Pick<ClusterClient, 'transact'>,
  transaction: Transaction,
  options: TransactOptions,
): Promise<TransactResponse> {
  const { compare, success, failure } = transaction;
  const response = client.transact(transaction, options);
  const hasTracedAppend = success.some(isTracedAppend) || failure.some(isTracedAppend);
  if (!hasTracedAppend && !success.some(hasOlderForm) && !failure.some(hasOlderForm))
    return response;
  const timeLeftMs = startTimeLimit(options.timeoutMs);
  return response.catch((error: unknown) => {
    if (!isUnsupported(error)) throw error;
    // The newest feature goes first, because the cluster may have the others.
    const convert = hasTracedAppend ? withoutTrace : toOlderForm;
    const older = { compare, success: success.map(convert), failure: failure.map(convert) };
    const rest = { ...options, timeoutMs: timeLeftMs() };
    return hasTracedAppend ? sendToCluster(client, older, rest) : client.transact(older, rest);
  });
}

const hasOlderForm = (operation: Operation): boolean =>
  operation.op === 'jobs.addTraced' ||
  (operation.op === 'jobs.configure' && hasUnsetCount(operation.settings)) ||
  (operation.op === 'jobs.settle' && operation.words.some(word => 'details' in word));

function toOlderForm(operation: Operation): Operation {
  if (operation.op === 'jobs.addTraced')
    return toAddOperation(operation.jobs.map(job => ({ ...job, trace: undefined })));
  if (operation.op === 'jobs.configure')
    return { ...operation, settings: withDefaultCounts(operation.settings) };
  if (operation.op !== 'jobs.settle') return operation;
  const words = operation.words.map(word =>
    word.type === 'failWithDetails' ? ({ ...word, type: 'fail' } as const) : word,
  );
  return { ...operation, words };
}
