import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { toQueueBody } from './queue-settings.ts';

/** Jobs per second, over the last second and averaged over the last minute. */
export type RateBody = { readonly last_second: number; readonly last_minute: number };

/** The response of `GET /v1/queues/{queue}`, and an item of `GET /v1/queues`. */
export type QueueActivityBody = ReturnType<typeof toQueueBody> & {
  readonly per_second: Readonly<Record<'added' | 'claimed' | 'done', RateBody>>;
  readonly waiting_workers: number;
  readonly group_holders: number;
};

/** A worker in the response of `GET /v1/workers?idle=true`. */
export type WorkerBody = QueryResult<'jobs.workerPage'>['workers'][number] & {
  readonly role: 'worker';
  readonly state: 'busy' | 'idle';
};
