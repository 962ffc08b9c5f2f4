import { count, fields, list } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { getState, type States } from '../contract/draft.ts';
import {
  noResultBytes,
  resultWeights,
  stringBytes,
  sumBytes,
} from '../contract/memory-estimate.ts';
import { refused, remedyIf } from '../contract/when-full.ts';
import { bullJobRefFields } from '../jobs/bull/bull-fields.ts';
import { needsQueues } from '../jobs/permissions.ts';
import { addJobs, listQueues, needsAdoptions, outcomeFields } from './add.ts';
import { followedOperation } from './follow.ts';
import { codes } from './job-view.ts';
import { flowJobsMax, flowPartsMax } from './names.ts';
import { type FlowPart, flowPartFields } from './records.ts';
import { bullmqSlot, changeState, type JobRef, toFlowPrefix } from './state.ts';

/* A flow that is too large for one request is uploaded in parts, and then added atomically. */

/** The parts of a client that has crashed are dropped after this time. */
export const flowPartTtlMs = 5 * 60 * 1000;

const listParts = (states: States, flow: JobRef): FlowPart[] => [
  ...getState(states, bullmqSlot).staged.values(toFlowPrefix(flow)),
];

/** Stores one part of a flow. */
export const stage = followedOperation({
  code: 17,
  since: featureLevels.largeBacklogs,
  input: flowPartFields,
  output: {},
  permission: ({ queue, jobs }) => needsQueues('submit', [queue, ...listQueues(jobs)]),
  proposedBy: 'client',
  isAudited: false,
  whenFull: refused,
  resultBytes: noResultBytes,
  cost: ({ jobs }) => jobs.length,
  apply: (draft, { queue, id, index, jobs }) => {
    const queues = [...new Set(listQueues(jobs))];
    const part = { queue, id, index, jobs, queues, endsAtMs: draft.at.nowMs + flowPartTtlMs };
    changeState(draft, { staged: draft.get(bullmqSlot).staged.with(part) });
    return {};
  },
  text: ({ queue, id, index }) => `BULLMQ STAGE ${quoteToken(queue)} ${quoteToken(id)} ${index}`,
});

/** Adds the jobs of a flow's parts. With a `partCount` of 0, it discards the parts. */
export const addStaged = followedOperation({
  code: 18,
  since: featureLevels.largeBacklogs,
  input: { ...bullJobRefFields, atMs: count(), partCount: count({ max: flowPartsMax }) },
  /** Lists only the jobs that were refused or got another ID. */
  output: { jobs: list(fields({ index: count(), ...outcomeFields }), { max: flowJobsMax }) },
  permission: (flow, states) =>
    needsQueues('submit', [flow.queue, ...listParts(states, flow).flatMap(({ queues }) => queues)]),
  permissionToRun: ({ partCount, ...flow }, draft) =>
    needsAdoptions(
      draft,
      partCount === 0 ? [] : listParts(draft.states, flow).flatMap(({ jobs }) => jobs),
    ),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyIf<{ readonly partCount: number }>(({ partCount }) => partCount === 0),
  resultBytes: ({ jobs }) => sumBytes(jobs, ({ id }) => resultWeights.jobOutcome + stringBytes(id)),
  cost: (flow, states) => sumBytes(listParts(states, flow), ({ jobs }) => jobs.length),
  *apply(draft, { atMs, partCount, ...flow }) {
    const parts = listParts(draft.states, flow);
    const { staged } = draft.get(bullmqSlot);
    changeState(draft, { staged: parts.reduce((rest, part) => rest.without(part), staged) });
    if (partCount === 0) return { jobs: [] };
    const isComplete = parts.length === partCount && parts.at(-1)?.index === partCount - 1;
    draft.require(isComplete, 'flowIncomplete');
    const jobs = parts.flatMap(part => part.jobs);
    draft.require(jobs.length <= flowJobsMax, 'flowTooLarge');
    const outcomes = yield* addJobs(draft, { atMs, jobs, isFlow: true });
    return {
      jobs: outcomes.flatMap(({ code, id }, index) =>
        code === codes.ok && id === undefined ? [] : { index, code, id },
      ),
    };
  },
  text: ({ queue, id }) => `BULLMQ ADD_STAGED ${quoteToken(queue)} ${quoteToken(id)}`,
});
