import type { Job, Step } from '../../model/job-types.ts';
import { stringifyWithText } from '../../model/json-text.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Field, requireJson } from '../../ui/forms.tsx';
import { Name } from '../../ui/text.tsx';
import { isUnfinished } from './job-actions.tsx';

export function SendMessage({ job }: { readonly job: Job }) {
  if (job.steps === undefined || !isUnfinished(job.state)) return null;
  const awaited = job.waiting_for?.findLast(({ kind }) => kind === 'receive');
  const fields = (
    <>
      <Field label="Name">
        <input name="name" required autocomplete="off" defaultValue={awaited?.name ?? ''} />
      </Field>
      <Field label="Data as JSON">
        <textarea name="data" rows={6} required spellcheck={false} defaultValue="{}" />
      </Field>
    </>
  );
  const send = ({ field, write }: ActionContext) => {
    const data = requireJson(field('data'), 'the data');
    const text = stringifyWithText({ name: field('name') }, 'data', data);
    return write('POST /v1/jobs/{id}/messages', { params: { id: job.id }, text });
  };
  return (
    <Action
      label="Send message"
      needs={['queues:submit', job.queue]}
      dialog={{ title: 'Send a message to this job', body: fields, submitLabel: 'Send' }}
      run={send}
      done="The message was sent."
    />
  );
}

const endEffects: Readonly<Record<Step['kind'], string>> = {
  step: 'is retried now',
  sleep: 'ends now',
  receive: 'times out now, without a message',
};

/** Ends the wait of an unfinished job, or retries a job from a failed step. */
export function StepAction({
  job,
  step,
}: {
  readonly job: Job;
  readonly step: Pick<Step, 'name' | 'kind' | 'state'>;
}) {
  const { name, kind, state } = step;
  const params = { id: job.id };
  const common = { subject: name, needs: ['queues:manage', job.queue] } as const;
  const describe = (effect: string) => (
    <p>
      <Name text={name} /> {effect}.
    </p>
  );
  if (isUnfinished(job.state)) {
    return state !== 'waiting' ? null : (
      <Action
        {...common}
        label="End wait"
        dialog={{ title: 'End this wait?', body: describe(endEffects[kind]) }}
        run={({ write }) => write('POST /v1/jobs/{id}/promote', { params, query: { step: name } })}
        done="The wait has ended."
      />
    );
  }
  if (job.state === 'done' || state !== 'failed') return null;
  const body = describe(
    'and the steps that have failed since run again. Check that no later step has undone the work',
  );
  return (
    <Action
      {...common}
      label="Retry step"
      dialog={{ title: 'Retry the job from this step?', body }}
      run={({ write }) => write('POST /v1/jobs/{id}/retry', { params, query: { from: name } })}
      done="The job was requeued."
    />
  );
}
