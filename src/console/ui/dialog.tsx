import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type ApiError, toApiError } from '../api/http.ts';
import { Store, useStore } from '../state/store.ts';
import { ErrorNotice } from './states.tsx';

export type DialogRequest = {
  readonly title: string;
  /** An explanation, or form fields with names. */
  readonly body: ComponentChildren;
  readonly submitLabel: string;
  readonly isDestructive: boolean;
  /** Receives the values of the fields. If it fails, the dialog stays open and keeps them. */
  readonly submit: (field: (name: string) => string) => Promise<void>;
};

/** Lives outside the page, so that live updates cannot close a dialog or change its subject. */
export const openDialog = new Store<DialogRequest | undefined>(undefined);

export function DialogHost() {
  const request = useStore(openDialog);
  return request === undefined ? null : <Dialog key={request} request={request} />;
}

function Dialog({ request }: { readonly request: DialogRequest }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [error, setError] = useState<ApiError>();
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
    request
      .submit(name => String(form.get(name) ?? ''))
      .then(close, failure => {
        setError(toApiError(failure));
        setBusy(false);
      });
  };
  return (
    <dialog ref={dialog} aria-labelledby={titleId} onClose={forget}>
      <form onSubmit={submit}>
        <h2 id={titleId}>{request.title}</h2>
        <div class="dialog-body">{request.body}</div>
        {error !== undefined && <ErrorNotice error={error} />}
        <div class="actions">
          <button type="button" onClick={close}>
            Close
          </button>
          <button
            type="submit"
            class={request.isDestructive ? 'danger' : 'primary'}
            aria-busy={isBusy}
          >
            {request.submitLabel}
          </button>
        </div>
      </form>
    </dialog>
  );
}
