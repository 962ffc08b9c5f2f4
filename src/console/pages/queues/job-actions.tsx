import { pluralize } from '../../model/format.ts';
import type { JobState, JobSummary } from '../../model/job-types.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Name } from '../../ui/text.tsx';
import { showToast } from '../../ui/toasts.tsx';

const retryableStates: readonly JobState[] = ['dead', 'cancelled', 'expired'];
const delayedStates: readonly JobState[] = ['scheduled', 'failed'];
export const isUnfinished = (state: JobState): boolean =>
  state !== 'done' && !retryableStates.includes(state);

async function retry({ write }: ActionContext, id: string): Promise<void> {
  const { kept_failures: kept } = await write('POST /v1/jobs/{id}/retry', { params: { id } });
  if (kept === undefined) return;
  showToast(
    'bad',
    `In job ${id}, these steps stay failed: "${kept.join('", "')}". Its page can retry them.`,
  );
}

/** The actions that a job's state allows. */
export function JobActions({ job: { id, queue, state } }: { readonly job: JobSummary }) {
  const params = { id };
  const common = { subject: `job ${id}`, needs: ['queues:manage', queue] } as const;
  const warning = (
    <p>
      Job <Name text={id} /> will not run again unless you retry it. A worker that is running it is
      told to stop.
    </p>
  );
  return (
    <>
      {retryableStates.includes(state) && (
        <Action
          {...common}
          label="Retry"
          run={context => retry(context, id)}
          done={`Job ${id} was requeued.`}
        />
      )}
      {delayedStates.includes(state) && (
        <Action
          {...common}
          label="Promote"
          run={({ write }) => write('POST /v1/jobs/{id}/promote', { params })}
          done={`Job ${id} is ready.`}
        />
      )}
      {isUnfinished(state) && (
        <Action
          {...common}
          label="Cancel"
          isDestructive
          dialog={{ title: 'Cancel this job?', body: warning, submitLabel: 'Cancel job' }}
          run={({ write }) => write('DELETE /v1/jobs/{id}', { params })}
          done={`Job ${id} was cancelled.`}
        />
      )}
    </>
  );
}

/** A bulk action stops when its client disconnects, and a million jobs take longer than usual. */
const bulkTimeoutMs = 600_000;

export function BulkActions(props: {
  readonly queue: string;
  readonly state: JobState;
  readonly count: number;
}) {
  const { queue, state, count } = props;
  if (count === 0 || state === 'done') return null;
  const [action, label, outcome] = isUnfinished(state)
    ? (['cancel', 'Cancel all', 'Cancelled'] as const)
    : (['retry', 'Retry all', 'Requeued'] as const);
  const run = ({ write }: ActionContext) => {
    const signal = AbortSignal.timeout(bulkTimeoutMs);
    return write('POST /v1/jobs/bulk', { body: { action, queue, state } }, signal);
  };
  const body = (
    <p>
      The queue <Name text={queue} /> has {pluralize(count, `${state} job`)} now.
    </p>
  );
  return (
    <Action
      label={label}
      isDestructive={action === 'cancel'}
      needs={['queues:manage', queue]}
      dialog={{ title: `${label} ${state} jobs?`, body }}
      run={run}
      done={result => `${outcome} ${pluralize(result.count, 'job')}.`}
    />
  );
}
