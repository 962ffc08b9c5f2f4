import { featureLevels } from '../../common/feature-levels.ts';
import { isAuthOperation } from '../auth/state.ts';
import type { Operation } from './registry.ts';
import type { Transaction } from './transaction.ts';

/*
 * A remedy frees a resource, finishes existing work or manages credentials. Remedies are accepted
 * when the disk, the memory quota or a write queue is full. The memory quota is checked during
 * apply, so a change to this classification needs a new feature level.
 */

const remedies: ReadonlySet<Operation['op']> = new Set([
  'bullmq.extend',
  'bullmq.fetch',
  'bullmq.move',
  'bullmq.recover',
  'bullmq.remove',
  'bullmq.steer',
  'bullmq.steerMany',
  'bullmq.unschedule',
  'custom.activate',
  'custom.install',
  'custom.stage',
  'etcd.compact',
  'etcd.publish',
  'etcd.revoke',
  'jobs.claim',
  'jobs.clean',
  'jobs.configure',
  'jobs.configureGroups',
  'jobs.delete',
  'jobs.finish',
  'jobs.releaseDeduplication',
  'jobs.settle',
  'jobs.steer',
  'jobs.steerMany',
  'journal.trim',
  'keys.compact',
  'keys.delete',
  'keys.guard',
  'keys.leave',
  'keys.range',
  'keys.release',
  'keys.renew',
  'leases.expire',
  'leases.revoke',
  'schedules.remove',
  'services.begin',
  'services.beginCopy',
  'services.claimVolumes',
  'services.configure',
  'services.exec',
  'services.finishCopy',
  'services.leave',
  'services.mark',
  'services.move',
  'services.moveEmpty',
  'services.publishAllowList',
  'services.remove',
  'services.removeVolumes',
  'services.removeWithVolumes',
  'services.renew',
  'services.report',
  'services.reportVolumes',
  'services.restart',
  'services.scale',
] as const);

/** Remedies from feature level 9 on. */
const laterRemedies: ReadonlySet<Operation['op']> = new Set([
  'custom.checkpoint',
  'custom.remove',
  'jobs.limit',
  'keys.limit',
  'leases.checkpoint',
] as const);

/** The changes to a BullMQ queue that only add data. A worker must list itself before it works. */
const bullmqAdditions: ReadonlySet<string> = new Set(['meta', 'publish']);

/** Whether the operation is a remedy. Apply must pass the feature level of the entry. */
export function isRemedy(operation: Operation, level = featureLevels.maintenanceRemedies): boolean {
  // Replacing a leaked token or certificate includes creating one. The auth tables are bounded.
  if (remedies.has(operation.op) || isAuthOperation(operation)) return true;
  if (level < featureLevels.maintenanceRemedies) return false;
  if (operation.op === 'bullmq.configure') return !bullmqAdditions.has(operation.change.type);
  if (operation.op === 'etcd.txn') return operation.steps.every(({ kind }) => kind !== 'put');
  return laterRemedies.has(operation.op);
}

/** Whether a transaction holds only remedies, whichever branch runs. */
export const isRemedyTransaction = ({ success, failure }: Transaction): boolean =>
  success.every(operation => isRemedy(operation)) &&
  failure.every(operation => isRemedy(operation));
