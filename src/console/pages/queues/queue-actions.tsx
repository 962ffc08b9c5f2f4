import { pluralize } from '../../model/format.ts';
import type { JobState } from '../../model/job-types.ts';
import { stringifyWithText } from '../../model/json-text.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Field, requireJson } from '../../ui/forms.tsx';
import { Name } from '../../ui/text.tsx';

/** Returns undefined for an empty field. */
const readNumber = (text: string, factor = 1): number | undefined =>
  text === '' ? undefined : Math.round(factor * Number(text));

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
  const add = ({ field, write }: ActionContext) => {
    const job = {
      queue,
      type: field('type'),
      delayMs: readNumber(field('delay'), 1000),
      maxAttempts: readNumber(field('attempts')),
    };
    const payload = requireJson(field('payload'), 'the payload');
    return write('POST /v1/jobs', { text: stringifyWithText(job, 'payload', payload) });
  };
  return (
    <Action
      class="primary"
      icon="plus"
      label="Add job"
      needs={['queues:submit', queue]}
      dialog={{ title: 'Add a job', body, submitLabel: 'Add' }}
      run={add}
      done={added => ('id' in added ? `Job ${added.id} was added.` : 'The job was added.')}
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
  const clean = async ({ field, write }: ActionContext): Promise<number> => {
    const olderThanMs = readNumber(field('age'), 1000);
    let removedCount = 0;
    let cursor: string | undefined;
    do {
      const request = { state, olderThanMs, cursor };
      const page = await write('POST /v1/queues/{queue}/clean', {
        params: { queue },
        body: request,
      });
      removedCount += page.ids.length;
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
    return removedCount;
  };
  return (
    <Action
      label="Clean"
      subject={`${state} jobs`}
      isDestructive
      needs={['queues:manage', queue]}
      dialog={{ title: `Remove ${state} jobs?`, body, submitLabel: 'Remove' }}
      run={clean}
      done={removedCount => `Removed ${pluralize(removedCount, 'job')}.`}
    />
  );
}
