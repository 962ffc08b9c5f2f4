import { unlessRejected } from '../../../api/core/problem.ts';
import { jobNotFoundProblem, scheduleNotFound } from '../../../api/jobs/job-problems.ts';
import type { ScheduleBody } from '../../../api/jobs/schedule-body.ts';
import type { AdminBackend } from './admin-backend.ts';
import type { HttpCalls } from './http-calls.ts';

export const createHttpAdmin = (calls: HttpCalls): AdminBackend => ({
  list: query => calls.read('GET /v1/jobs', { query, expects: 'jobs' }),
  dependencies: (id, from) =>
    calls.read('GET /v1/jobs/{id}/after', { params: { id }, query: { from }, expects: 'jobs' }),
  remove: (id, queue) =>
    removeFromQueue(
      queue,
      query => calls.write('POST /v1/jobs/{id}/remove', { params: { id }, query }),
      async () => {
        const job = await calls.read('GET /v1/jobs/{id}', {
          params: { id },
          expects: 'max_attempts',
        });
        if (job.queue !== queue) throw jobNotFoundProblem(id);
      },
    ),
  clean: (queue, body) =>
    calls.write('POST /v1/queues/{queue}/clean', { params: { queue }, body, expects: 'ids' }),
  async applyToAll(body) {
    // The previous release refuses a key here. Without one, a retry could requeue a job again.
    const options = { isRepeatable: false };
    return (await calls.write('POST /v1/jobs/bulk', { body, expects: 'dry_run' }, options)).count;
  },
  async releaseDeduplication(queue, id) {
    const call = { params: { queue, id }, expects: 'released' } as const;
    return (await calls.write('DELETE /v1/queues/{queue}/deduplication/{id}', call)).released;
  },
  async appendLog(id, token, lines, options) {
    const call = { params: { id }, body: { token, lines } };
    return (await calls.write('POST /v1/jobs/{id}/logs', call, options)).total;
  },
  readLog: id => calls.read('GET /v1/jobs/{id}/logs', { params: { id }, expects: 'lines' }),
  async reportSteps(steps) {
    const call = { body: { steps }, expects: 'steps' } as const;
    return (await calls.write('POST /v1/steps', call, { isUrgent: true, isShareable: true })).steps;
  },
  listSteps: (id, start, limit) =>
    calls.read('GET /v1/jobs/{id}/steps', {
      params: { id },
      query: { start, limit },
      expects: 'steps',
    }),
  async send(id, body) {
    await calls.write('POST /v1/jobs/{id}/messages', { params: { id }, body });
  },
  async steerStep(id, action, name, queue) {
    const params = { id };
    if (action === 'retry')
      await calls.write('POST /v1/jobs/{id}/retry', { params, query: { queue, from: name } });
    else await calls.write('POST /v1/jobs/{id}/promote', { params, query: { queue, step: name } });
  },
  async putSchedule(id, body) {
    await calls.write('PUT /v1/schedules/{id}', { params: { id }, body });
  },
  getSchedule: id =>
    calls.read('GET /v1/schedules/{id}', {
      params: { id },
      expects: 'queue',
    }) as Promise<ScheduleBody>,
  listSchedules: (queue, start) =>
    calls.read('GET /v1/schedules', {
      query: { queue, start },
      expects: 'schedules',
    }) as Promise<object> as ReturnType<AdminBackend['listSchedules']>,
  removeSchedule: (id, queue) =>
    removeFromQueue(
      queue,
      query => calls.write('DELETE /v1/schedules/{id}', { params: { id }, query }),
      async () => {
        const found = await calls.read('GET /v1/schedules/{id}', {
          params: { id },
          expects: 'queue',
        });
        if (found.queue !== queue) throw scheduleNotFound(id);
      },
    ),
});

/** A gateway of the previous release refuses `queue` in a removal, so `checkQueue` then takes its place. */
async function removeFromQueue(
  queue: string | undefined,
  remove: (query: { readonly queue?: string | undefined }) => Promise<object>,
  checkQueue: () => Promise<void>,
): Promise<void> {
  if (queue !== undefined) {
    if (await unlessRejected('badParameter', remove({ queue }))) return;
    await checkQueue();
  }
  await remove({});
}
