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
  const indexes = commands
    .flatMap(({ items }) => items)
    .flatMap(({ transaction }, index) => (isRemedyTransaction(transaction) ? [] : [index]));
  if (indexes.length === 0) return undefined;
  const detail =
    `the disk is too full for this write on ${servers.join(', ')}; until space is freed, only ` +
    'writes that delete, revoke or finish work are accepted';
  return { reason: 'diskFull', detail, indexes };
}
