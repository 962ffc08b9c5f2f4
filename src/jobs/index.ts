/**
 * `gossip-raft/jobs`: queues, and workers for them.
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
export { connect } from '../client/index.ts';
export { InvalidArgumentError } from '../errors/arguments.ts';
export { ClusterError } from '../errors/cluster-error.ts';
export type { JobBody } from '../gateway/job-body.ts';
export { RequestProblem } from '../gateway/problem.ts';
export type { AddedJob, JobNews, QueueBody } from './door.ts';
export { type Job, JobEnded, RetryError, UnrecoverableError } from './job.ts';
export type { Cluster } from './open-door.ts';
export { type JobOptions, type NewJobOfQueue, Queue } from './queue.ts';
export { QueueEvents } from './queue-events.ts';
export { type Handler, type HandlerContext, Worker, type WorkerOptions } from './worker.ts';
