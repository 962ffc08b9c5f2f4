import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ApiError } from '../api/http.ts';
import { session } from '../state/session.ts';
import { Store, useStore } from '../state/store.ts';
import { ErrorNotice } from './states.tsx';
import { Visible } from './visible.tsx';

export type Failure = Pick<ApiError, 'message' | 'hint'>;

export type DialogRequest = {
  readonly title: string;
  /** An explanation, or form fields with names. */
  readonly body: ComponentChildren;
  readonly submitLabel: string;
  readonly isDestructive: boolean;
  /** Receives the values of the fields. After a failure, the dialog stays open and keeps them. */
  readonly submit: (field: (name: string) => string) => Promise<Failure | undefined>;
  /** Reports a failure that arrives after the user has closed the dialog. */
  readonly reportFailure: (failure: Failure) => void;
};

/** Lives outside the page, so that live updates cannot close a dialog or change its subject. */
export const openDialog = new Store<DialogRequest | undefined>(undefined);
session.subscribe(() => openDialog.set(undefined));

/** The second click of a double click can land on a button that has just taken the first one's place. */
export const isRepeatedClick = ({ detail }: MouseEvent): boolean => detail > 1;

export function DialogHost() {
  const request = useStore(openDialog);
  return request === undefined ? null : <Dialog key={request} request={request} />;
}

function Dialog({ request }: { readonly request: DialogRequest }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [error, setError] = useState<Failure>();
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  // The browser reports the closing in a later task, when the next dialog may already be open.
  const forget = (): void => {
    if (openDialog.value === request) openDialog.set(undefined);
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(event.target as HTMLFormElement);
    setBusy(true);
    setError(undefined);
    void request
      .submit(name => String(form.get(name) ?? ''))
      .then(failure => {
        setBusy(false);
        if (failure === undefined) close();
        else if (dialog.current?.open) setError(failure);
        else request.reportFailure(failure);
      });
  };
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={forget}>
      <form onSubmit={submit}>
        <h2 id={titleId}>
          <Visible text={request.title} />
        </h2>
        <div class="dialog-body">{request.body}</div>
        {error !== undefined && <ErrorNotice error={error} />}
        <div class="actions">
          <button type="button" onClick={event => isRepeatedClick(event) || close()}>
            Close
          </button>
          <button
            type="submit"
            class={request.isDestructive ? 'danger' : 'primary'}
            aria-busy={isBusy}
            onClick={event => isRepeatedClick(event) && event.preventDefault()}
          >
            {request.submitLabel}
          </button>
        </div>
      </form>
    </dialog>
  );
}
