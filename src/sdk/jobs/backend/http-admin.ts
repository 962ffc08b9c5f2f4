import type { AdminBackend } from './admin-backend.ts';

/** Sends a request to the gateway, with retries, and returns the parsed response. */
type Send = <Body>(
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  path: string,
  body?: unknown,
  options?: { readonly isBulk: boolean },
) => Promise<Body>;

const encode = encodeURIComponent;

const toQuery = (params: Readonly<Record<string, string | number | undefined>>): string =>
  Object.entries(params)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encode(value)}`]))
    .join('&');

export const createHttpAdmin = (send: Send): AdminBackend => ({
  list: request => send('GET', `/v1/jobs?${toQuery(request)}`),
  dependencies: (id, from) => send('GET', `/v1/jobs/${encode(id)}/after?from=${from}`),
  remove: id => send('POST', `/v1/jobs/${encode(id)}/remove`),
  clean: (queue, request) => send('POST', `/v1/queues/${encode(queue)}/clean`, request),
  async applyToAll(request) {
    return (
      await send<{ readonly count: number }>('POST', '/v1/jobs/bulk', request, { isBulk: true })
    ).count;
  },
  async releaseDeduplication(queue, id) {
    const path = `/v1/queues/${encode(queue)}/deduplication/${encode(id)}`;
    return (await send<{ readonly released: boolean }>('DELETE', path)).released;
  },
  async appendLog(id, token, lines) {
    const path = `/v1/jobs/${encode(id)}/logs`;
    return (await send<{ readonly total: number }>('POST', path, { token, lines })).total;
  },
  readLog: id => send('GET', `/v1/jobs/${encode(id)}/logs`),
  putSchedule: (id, schedule) => send('PUT', `/v1/schedules/${encode(id)}`, schedule),
  getSchedule: id => send('GET', `/v1/schedules/${encode(id)}`),
  listSchedules: (queue, start) => send('GET', `/v1/schedules?${toQuery({ queue, start })}`),
  removeSchedule: id => send('DELETE', `/v1/schedules/${encode(id)}`),
});
