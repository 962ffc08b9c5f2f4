import { ApiError, call, parseJson } from '../../api/http.ts';
import { pluralize } from '../../model/format.ts';
import type { JobState } from '../../model/job-types.ts';
import { Action } from '../../ui/action.tsx';
import { Field } from '../../ui/forms.tsx';
import { showToast } from '../../ui/toasts.tsx';
import { Name } from '../../ui/values.tsx';

type FieldReader = (name: string) => string;

/** Returns undefined for an empty field. */
const readNumber = (text: string, factor = 1): number | undefined =>
  text === '' ? undefined : Math.round(factor * Number(text));

export function readJsonField(text: string, subject: string): unknown {
  try {
    return parseJson(text);
  } catch (error) {
    const detail = `${subject} is not valid JSON: ${(error as Error).message}`;
    throw new ApiError('wrongShape', detail, 'Put text in double quotes.');
  }
}

export function AddJobAction({ queue }: { readonly queue: string }) {
  const body = (
    <>
      <Field label="Type (the job's name in BullMQ)">
        <input name="type" required defaultValue="default" autocomplete="off" spellcheck={false} />
      </Field>
      <Field label="Payload as JSON">
        <textarea name="payload" rows={8} required spellcheck={false} defaultValue="{}" />
      </Field>
      <Field label="Delay in seconds (optional)">
        <input name="delay" type="number" min="0" step="any" />
      </Field>
      <Field label="Attempts (optional)">
        <input name="attempts" type="number" min="1" max="1000" />
      </Field>
    </>
  );
  const add = async (field: FieldReader): Promise<void> => {
    const job = {
      queue,
      type: field('type'),
      payload: readJsonField(field('payload'), 'the payload'),
      delayMs: readNumber(field('delay'), 1000),
      maxAttempts: readNumber(field('attempts')),
    };
    const added = await call('POST /v1/jobs', { text: JSON.stringify(job) });
    if ('id' in added) showToast('good', `Job ${added.id} was added.`);
  };
  return (
    <Action
      class="primary"
      icon="plus"
      label="Add job"
      needs={['queues:submit', queue]}
      dialog={{ title: 'Add a job', body, submitLabel: 'Add' }}
      run={add}
    />
  );
}

export function CleanAction(props: {
  readonly queue: string;
  readonly state: JobState;
  readonly count: number;
}) {
  const { queue, state, count } = props;
  if (count === 0 || state === 'claimed') return null;
  const body = (
    <>
      <p>
        The queue <Name text={queue} /> has {pluralize(count, `${state} job`)} now. Removed jobs
        cannot be restored.
      </p>
      <Field label={`Only jobs that have been ${state} for this many seconds (optional)`}>
        <input name="age" type="number" min="0" step="any" />
      </Field>
    </>
  );
  const clean = async (field: FieldReader): Promise<void> => {
    const olderThanMs = readNumber(field('age'), 1000);
    let removedCount = 0;
    let cursor: string | undefined;
    do {
      const request = { state, olderThanMs, cursor };
      const page = await call('POST /v1/queues/{queue}/clean', {
        params: { queue },
        body: request,
      });
      removedCount += page.ids.length;
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
    showToast('good', `Removed ${pluralize(removedCount, 'job')}.`);
  };
  return (
    <Action
      label="Clean"
      subject={`${state} jobs`}
      isDestructive
      needs={['queues:manage', queue]}
      dialog={{ title: `Remove ${state} jobs?`, body, submitLabel: 'Remove' }}
      run={clean}
    />
  );
}
