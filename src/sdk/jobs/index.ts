/**
 * `gossip-raft/jobs`: job queues and workers.
 *
 * ```js
 * import { connect, Queue, Worker } from 'gossip-raft/jobs';
 *
 * const cluster = connect();
 * const mail = new Queue(cluster, 'mail');
 * const worker = new Worker(cluster, 'mail', async job => `sent to ${job.data.to}`);
 * const { id } = await mail.add('welcome', { to: 'ada' });
 * console.log((await mail.finished(id)).result);
 * await worker.close();
 * cluster.close();
 * ```
 */

export { RequestProblem } from '../../api/core/problem.ts';
export type { JobBody } from '../../api/jobs/job-body.ts';
export { ClusterError } from '../../common/errors/cluster-error.ts';
export { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';
export type { AccessOptions } from '../http/access-options.ts';
export { connect } from '../lazy-exports.ts';
export type {
  AddedJob,
  QueueBody,
  QueueEvent,
  /** @deprecated Use `QueueEvent`. */
  QueueEvent as JobNews,
} from './backend.ts';
export type { Cluster } from './create-backend.ts';
export { type Job, JobEnded, RetryError, UnrecoverableError } from './job.ts';
export {
  type BulkJob,
  /** @deprecated Use `BulkJob`. */
  type BulkJob as NewJobOfQueue,
  type JobOptions,
  Queue,
  type QueueOptions,
} from './queue.ts';
export { QueueEvents } from './queue-events.ts';
export { type Handler, type HandlerContext, Worker, type WorkerOptions } from './worker.ts';
