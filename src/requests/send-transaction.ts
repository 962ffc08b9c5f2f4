import type { ClusterClient, TransactOptions } from '../client/cluster-client.ts';
import type { TransactResponse } from '../client/write/transact-response.ts';
import { isUnsupported } from '../common/errors/cluster-error.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import type { Transaction } from '../machines/runtime/transaction.ts';
import { type OlderForm, olderForms } from './feature-handlers.ts';

/*
 * `requests` holds the requests that take more than one call of a cluster client, or that adapt to
 * older servers. The gateway's handlers and the SDK's gRPC transport share them. Writes enter here.
 */

/**
 * Sends a transaction. If the cluster is below the feature level of an operation that has an older
 * form, sends it again in that form. All attempts share the timeout.
 */
export function sendToCluster(
  client: Pick<ClusterClient, 'transact'>,
  transaction: Transaction,
  options: TransactOptions,
  forms: readonly OlderForm[] = olderForms,
): Promise<TransactResponse> {
  const { compare, success, failure } = transaction;
  const response = client.transact(transaction, options);
  const form = forms.find(({ applies }) => success.some(applies) || failure.some(applies));
  if (form === undefined) return response;
  const timeLeftMs = startTimeLimit(options.timeoutMs);
  return response.catch((error: unknown) => {
    if (!isUnsupported(error)) throw error;
    const { convert } = form;
    const older = { compare, success: success.map(convert), failure: failure.map(convert) };
    const otherForms = forms.filter(other => other !== form);
    return sendToCluster(client, older, { ...options, timeoutMs: timeLeftMs() }, otherForms);
  });
}
