import type { AdminBackend } from './admin-backend.ts';
import type { HttpCalls } from './http-calls.ts';

const encode = encodeURIComponent;
export const jobPath = (id: string): string => `/v1/jobs/${encode(id)}`;
export const queuePath = (name: string): string => `/v1/queues/${encode(name)}`;
const schedulePath = (id: string): string => `/v1/schedules/${encode(id)}`;

const toQuery = (params: Readonly<Record<string, string | number | undefined>>): string =>
  Object.entries(params)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encode(value)}`]))
    .join('&');

export function createHttpAdmin(calls: HttpCalls): AdminBackend {
  const get = <Body>(path: string, expects: string): Promise<Body> =>
    calls.read({ method: 'GET', path, expects });
  return {
    list: request => get(`/v1/jobs?${toQuery(request)}`, 'jobs'),
    dependencies: (id, from) => get(`${jobPath(id)}/after?from=${from}`, 'jobs'),
    remove: id => calls.write({ method: 'POST', path: `${jobPath(id)}/remove`, expects: 'leader' }),
    clean: (queue, body) =>
      calls.write({ method: 'POST', path: `${queuePath(queue)}/clean`, body, expects: 'ids' }),
    async applyToAll(body) {
      const route = { method: 'POST', path: '/v1/jobs/bulk', body, expects: 'dry_run' } as const;
      // The route takes no idempotency key. Repeating it could requeue a job that has run again.
      return (await calls.write<{ readonly count: number }>(route, { isRepeatable: false })).count;
    },
    async releaseDeduplication(queue, id) {
      const path = `${queuePath(queue)}/deduplication/${encode(id)}`;
      const route = { method: 'DELETE', path, expects: 'released' } as const;
      return (await calls.write<{ readonly released: boolean }>(route)).released;
    },
    async appendLog(id, token, lines, options) {
      const path = `${jobPath(id)}/logs`;
      const route = { method: 'POST', path, body: { token, lines }, expects: 'leader' } as const;
      return (await calls.write<{ readonly total: number }>(route, options)).total;
    },
    readLog: id => get(`${jobPath(id)}/logs`, 'lines'),
    putSchedule: (id, body) =>
      calls.write({ method: 'PUT', path: schedulePath(id), body, expects: 'leader' }),
    getSchedule: id => get(schedulePath(id), 'queue'),
    listSchedules: (queue, start) => get(`/v1/schedules?${toQuery({ queue, start })}`, 'schedules'),
    removeSchedule: id =>
      calls.write({ method: 'DELETE', path: schedulePath(id), expects: 'leader' }),
  };
}
