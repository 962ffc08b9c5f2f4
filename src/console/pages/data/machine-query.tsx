import { useState } from 'preact/hooks';
import { routeRequest } from '../../../api/calls/route-request.ts';
import { type ApiError, getWithText, toApiError } from '../../api/http.ts';
import { formatCount } from '../../model/format.ts';
import { indentJson } from '../../model/json-text.ts';
import { useAccess } from '../../state/session.ts';
import { Field, requireJson } from '../../ui/forms.tsx';
import { ErrorNotice } from '../../ui/states.tsx';
import { Code } from '../../ui/text.tsx';

type Answer = { readonly result?: string; readonly index: number };
type Outcome = { readonly query: string; readonly answer: Answer } | { readonly error: ApiError };

const plainText = { autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;

/** Runs a query of a custom state machine, and shows its result or error. */
export function QueryForm(props: {
  readonly machine: string;
  /** Undefined if the token cannot list them. */
  readonly queries: readonly string[] | undefined;
}) {
  const { machine, queries } = props;
  const [outcome, setOutcome] = useState<Outcome>();
  const [isBusy, setBusy] = useState(false);
  const isAllowed = useAccess().can('machines:read', machine);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(event.target as HTMLFormElement);
    const query = String(form.get('query'));
    setBusy(true);
    setOutcome(undefined);
    runQuery(machine, query, String(form.get('input')))
      .then(
        answer => setOutcome({ query, answer }),
        error => setOutcome({ error: toApiError(error) }),
      )
      .finally(() => setBusy(false));
  };
  return (
    <>
      <form class="panel-form" onSubmit={submit}>
        <Field label="Query">
          {queries === undefined ? (
            <input name="query" required {...plainText} />
          ) : (
            <select name="query">
              {queries.map(name => (
                <option key={name}>{name}</option>
              ))}
            </select>
          )}
        </Field>
        <Field label="Input as JSON">
          <textarea name="input" rows={3} placeholder="Leave empty for no input" {...plainText} />
        </Field>
        <div class="actions">
          <button
            type="submit"
            class="primary"
            aria-busy={isBusy}
            disabled={!isAllowed}
            title={isAllowed ? undefined : 'Needs the grant machines:read'}
          >
            Run query
          </button>
        </div>
      </form>
      {outcome !== undefined && <QueryOutcome outcome={outcome} />}
    </>
  );
}

function QueryOutcome({ outcome }: { readonly outcome: Outcome }) {
  if ('error' in outcome) {
    // The hints of these errors speak of changes, which a query never makes.
    const { code, message, hint, reason } = outcome.error;
    const ownHint = reason === undefined ? '' : `Error code: ${reason}`;
    const hasOwnHint = code === 'machineFailed' || code === 'disconnected';
    return <ErrorNotice error={{ message, hint: hasOwnHint ? ownHint : hint }} />;
  }
  const { result, index } = outcome.answer;
  return (
    <>
      <p class="panel-note" role="status">
        <code>{outcome.query}</code> returned {result === undefined ? 'nothing' : 'this'} at log
        index {formatCount(index)}.
      </p>
      {result !== undefined && <Code label="Result" text={indentJson(result)} />}
    </>
  );
}

async function runQuery(machine: string, query: string, input: string): Promise<Answer> {
  const request = routeRequest('POST /v1/machines/{machine}/queries/{query}', {
    params: { machine, query },
    ...(input.trim() !== '' && { text: requireJson(input, 'the input') }),
  });
  return await getWithText(request, { depth: 1, names: ['result'] });
}
