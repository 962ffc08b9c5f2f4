import { count, enumeration, fields, list, optional } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { operation, query, unitCost } from '../../contract/machine.ts';
import { noResultBytes, sumBytes } from '../../contract/memory-estimate.ts';
import { jobIdCodec } from '../job.ts';
import { appendLines, logLineCodec, logMaxLines, logText } from '../job-log.ts';
import { needsJobs } from '../permissions.ts';
import { getOutputQuotaFactor } from '../quota-rules.ts';
import { type JobsState, jobsSlot } from '../state.ts';

/**
 * Appends to a job's log. Only the token of the latest claim may write. It may do so after its
 * attempt has ended, so that a worker can record why.
 */
export const appendLog = operation({
  code: 11,
  since: featureLevels.jobExtensions,
  input: { id: jobIdCodec, token: count({ min: 1 }), lines: list(logText, { max: logMaxLines }) },
  output: {
    type: enumeration('accepted', 'stale', 'notFound'),
    /** Number of lines ever written to the log, including dropped ones. */
    total: count(),
  },
  permission: ({ id }, states) => needsJobs('work', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    isRemedy: (_, level) => level >= featureLevels.outcomeRoom,
    quotaFactor: ({ lines }, draft) =>
      draft.level < featureLevels.outcomeRoom
        ? 1
        : getOutputQuotaFactor(
            sumBytes(lines, ({ length }) => length),
            draft,
          ),
    recordRoom: 'reserve',
  },
  resultBytes: noResultBytes,
  cost: ({ lines }) => lines.length,
  apply: (draft, { id, token, lines }) => {
    const state = draft.get(jobsSlot);
    const job = state.table.find(id);
    if (job === undefined) return { type: 'notFound', total: 0 } as const;
    if (job.run.token !== token) return { type: 'stale', total: 0 } as const;
    const name = String(job.number);
    const log = appendLines(
      state.logs.get(name) ?? { job: job.number, lines: [], dropped: 0 },
      lines.map(text => ({ atMs: draft.at.wallMs, attempt: job.run.attempt, text })),
    );
    draft.set(jobsSlot, { ...state, logs: state.logs.with(name, log) });
    return { type: 'accepted', total: log.dropped + log.lines.length } as const;
  },
  text: ({ id, token }) => `JOBS LOG ${quoteToken(id)} ${token}`,
});

export const readLog = query({
  input: { id: jobIdCodec },
  output: { found: optional(fields({ lines: list(logLineCodec), dropped: count() })) },
  permission: ({ id }, states) => needsJobs('read', [id], states),
  cost: unitCost,
  execute: ({ table, logs }: JobsState, { id }) => {
    const job = table.find(id);
    if (job === undefined) return { found: undefined };
    const { lines = [], dropped = 0 } = logs.get(String(job.number)) ?? {};
    return { found: { lines, dropped } };
  },
});
