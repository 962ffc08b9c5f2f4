import type { ResultFor } from '../../../api/core/operation-result.ts';
import { serializeWithinLimit } from '../../../api/core/raw-json.ts';
import { validateInput } from '../../../api/core/validate.ts';
import { serializeParents, toJobSummary } from '../../../api/jobs/job-body.ts';
import { formatJobCursor, jobCursorSchema } from '../../../api/jobs/job-fields.ts';
import { requireLogged, toLogBody, toLogOperation } from '../../../api/jobs/job-log.ts';
import { jobNotFoundProblem, scheduleNotFound } from '../../../api/jobs/job-problems.ts';
import { cleanSchema, requireRemoved } from '../../../api/jobs/removal.ts';
import { serializeSchedule } from '../../../api/jobs/schedule-body.ts';
import { scheduleSchema, toPutSchedule } from '../../../api/jobs/schedule-fields.ts';
import {
  serializeSteps,
  toSendOperation,
  toStepOutcomeBody,
  toStepReport,
  toValueLimit,
} from '../../../api/jobs/steps.ts';
import type { JobCursor } from '../../../machines/jobs/queue-index.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { applyToAllJobs, cleanJobPage } from '../../../requests/jobs/bulk-actions.ts';
import type { Query } from '../../../requests/jobs/calls.ts';
import {
  rejectForeignJob,
  rejectForeignSchedule,
  rejectTakenScheduleId,
} from '../../../requests/jobs/owners.ts';
import type { AdminBackend } from './admin-backend.ts';

type Calls = {
  execute<Op extends Operation['op']>(
    operation: Operation & { readonly op: Op },
    timeoutMs?: number,
  ): Promise<ResultFor<Op>>;
  readonly query: Query;
};

const firstPosition: JobCursor = { line: 0, place: 0 };
const schedulesPerPage = 100;

export const createGrpcAdmin = ({ execute, query }: Calls): AdminBackend => ({
  async list({ queue, state, type, limit, cursor }) {
    const from = cursor === undefined ? firstPosition : validateInput(jobCursorSchema, cursor);
    const filter = { queue, state, type, worker: undefined };
    const { jobs, next } = await query('jobs.list', { ...filter, limit, from });
    return { jobs: jobs.map(toJobSummary), cursor: next ? formatJobCursor(next) : null };
  },
  async dependencies(id, from) {
    const { found } = await query('jobs.parents', { id, from });
    if (found === undefined) throw jobNotFoundProblem(id);
    return JSON.parse(serializeParents(found));
  },
  async remove(id, queue) {
    await rejectForeignJob(query, id, queue);
    requireRemoved(id, await execute({ op: 'jobs.delete', id }));
  },
  clean: async (queue, request) =>
    cleanJobPage(execute<Operation['op']>, queue, validateInput(cleanSchema, request)),
  applyToAll: request => applyToAllJobs(operation => execute<Operation['op']>(operation), request),
  async releaseDeduplication(queue, id) {
    return (await execute({ op: 'jobs.releaseDeduplication', queue, id })).wasHeld;
  },
  async appendLog(id, token, lines, options) {
    return requireLogged(id, await execute(toLogOperation(id, token, lines), options?.timeoutMs));
  },
  readLog: async id => toLogBody(id, await query('jobs.logs', { id })),
  async reportSteps(requests) {
    const reports = requests.map(request =>
      toStepReport(request, limit => serializeWithinLimit(Reflect.get(request, 'result'), limit)),
    );
    return (await execute({ op: 'jobs.reportSteps', reports })).outcomes.map(toStepOutcomeBody);
  },
  listSteps: async (id, start, limit) =>
    JSON.parse(serializeSteps(id, await query('jobs.steps', { id, start, limit }))),
  async send(id, message) {
    await execute(
      toSendOperation(id, message, serializeWithinLimit(message.data, toValueLimit('data'))),
    );
  },
  async steerStep(id, action, name, queue) {
    await rejectForeignJob(query, id, queue);
    await execute({ op: 'jobs.steerStep', action, id, name });
  },
  async putSchedule(id, schedule) {
    const body = validateInput(scheduleSchema, schedule);
    const operation = toPutSchedule(id, body, Buffer.from(JSON.stringify(schedule)));
    await rejectTakenScheduleId(query, id, operation.queue);
    await execute(operation);
  },
  async getSchedule(id) {
    const { found } = await query('schedules.get', { id });
    if (found === undefined) throw scheduleNotFound(id);
    return JSON.parse(serializeSchedule(found));
  },
  async listSchedules(queue, start) {
    const page = await query('schedules.inQueue', { queue, start, limit: schedulesPerPage });
    const schedules = page.schedules.map(schedule => JSON.parse(serializeSchedule(schedule)));
    return { schedules, next: page.next ?? null };
  },
  async removeSchedule(id, queue) {
    await rejectForeignSchedule(query, id, queue);
    if (!(await execute({ op: 'schedules.remove', id })).wasThere) throw scheduleNotFound(id);
  },
});
