import { extractRawMember } from '../../api/core/raw-json.ts';
import {
  serializeSteps,
  toSendOperation,
  toStepOutcomeBody,
  toStepReport,
  toValueLimit,
} from '../../api/jobs/steps.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import { workersGroup } from '../../api/routes/workers.ts';
import { splitJsonMember } from '../../common/codec/json-member.ts';
import { mapInSteps, type Steps } from '../../common/steps.ts';
import type { StepReport } from '../../machines/jobs/steps/step-reports.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { computeInSlices } from '../http/request/compute.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes for the steps and messages of jobs. */
export const jobStepRoutes: readonly Route[] = [
  route(
    workersGroup,
    'POST /v1/steps',
    async (ctx, context, { body: { steps }, bytes, ...options }) => {
      function* parse(): Steps<StepReport[]> {
        const texts = yield* splitJsonMember(bytes, 'steps');
        return yield* mapInSteps(steps, (request, index) =>
          toStepReport(request, limit => extractRawMember(texts[index] ?? bytes, 'result', limit)),
        );
      }
      const reports = await computeInSlices(ctx, bytes.length, parse());
      const operation = { op: 'jobs.reportSteps', reports } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { steps: answer.outcomes.map(toStepOutcomeBody), leader };
    },
  ),
  route(
    jobsGroup,
    'GET /v1/jobs/{id}/steps',
    async (
      ctx,
      { client },
      { params: { id }, query: { start, limit, ...readOptions }, deadlineMs },
    ) => {
      const { answer, view } = await client.query(
        'jobs.steps',
        { id, start, limit },
        readOptions,
        deadlineMs,
      );
      const body = serializeSteps(id, answer);
      setReadHeaders(ctx, view);
      ctx.type = 'application/json';
      ctx.body = body;
    },
  ),
  route(
    jobsGroup,
    'POST /v1/jobs/{id}/messages',
    async (ctx, context, { params: { id }, body, bytes, ...options }) => {
      const operation = toSendOperation(
        id,
        body,
        extractRawMember(bytes, 'data', toValueLimit('data')),
      );
      const { leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { id, name: body.name, leader };
    },
  ),
];
