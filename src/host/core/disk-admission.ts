import type { Operation } from '../../machines/runtime/registry.ts';
import { isRemedyTransaction } from '../../machines/runtime/remedies.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { AdmissionRejection } from './admission.ts';
import type { HostContext } from './host-context.ts';

/**
 * Rejects the transactions that are not remedies if the leader, or a follower that it needs for a
 * majority, has no disk space for `sizeBytes`. A follower rejects nothing: it redirects the client.
 */
export function checkDiskSpace(
  { host }: Pick<HostContext, 'host'>,
  commands: readonly { readonly items: readonly { readonly transaction: Transaction }[] }[],
  sizeBytes: number,
): AdmissionRejection | undefined {
  const view = host.view();
  const servers = view.role === 'leader' ? view.listFullDisks(sizeBytes, host.now()) : [];
  if (servers.length === 0) return undefined;
  // The end of the reserve is kept for the outcomes of jobs that are running.
  const refusesClaims = view.listLowReserves(host.now()).length > 0;
  const isAccepted = (transaction: Transaction): boolean =>
    isRemedyTransaction(transaction) && !(refusesClaims && transaction.success.some(isClaim));
  const indexes = commands
    .flatMap(({ items }) => items)
    .flatMap(({ transaction }, index) => (isAccepted(transaction) ? [] : [index]));
  if (indexes.length === 0) return undefined;
  const detail =
    `the disk is too full for this write on ${servers.join(', ')}; until space is freed, only ` +
    'writes that delete, revoke or finish work are accepted';
  return { reason: 'diskFull', detail, indexes };
}

const isClaim = (operation: Operation): boolean =>
  operation.op === 'jobs.claim' ||
  operation.op === 'bullmq.fetch' ||
  (operation.op === 'bullmq.move' && operation.next !== undefined);
