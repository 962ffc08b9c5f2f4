import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { toApiError } from '../api/http.ts';
import { refreshResources } from '../api/use-resource.ts';
import { type Write, Writer } from '../api/writer.ts';
import type { Permission } from '../model/grants.ts';
import { session, useAccess } from '../state/session.ts';
import { type Failure, isRepeatedClick, openDialog } from './dialog.tsx';
import { Icon, type IconName } from './icon.tsx';
import { dismissFailures, showToast } from './toasts.tsx';

export type ActionContext = {
  /** Returns the value of one of the dialog's fields. */
  readonly field: (name: string) => string;
  readonly write: Write;
};

type ActionProps<Result> = {
  readonly label: string;
  /** The item that the action affects. It completes the button's accessible name. */
  readonly subject?: string;
  readonly icon?: IconName;
  readonly isIconOnly?: boolean;
  readonly class?: string;
  /** The required permission, and the key or queue on which it is required. */
  readonly needs: readonly [Permission, string?];
  /** Why the action is unavailable, if it is. */
  readonly obstacle?: string | undefined;
  /** Asks for confirmation or input first. */
  readonly dialog?: {
    readonly title: string;
    readonly body: ComponentChildren;
    readonly submitLabel?: string;
  };
  readonly isDestructive?: boolean;
  readonly run: (context: ActionContext) => Promise<Result>;
  /** The message that reports success. */
  readonly done?: string | ((result: Result) => string);
};

/** A button that changes the cluster. It is disabled unless the caller's token allows the change. */
export function Action<Result>(props: ActionProps<Result>) {
  const { label, subject, icon, isIconOnly, needs, dialog, isDestructive = false } = props;
  const name = subject === undefined ? label : `${label} ${subject}`;
  const [isBusy, setBusy] = useState(false);
  // It outlives the dialog, which the user may close and open again before repeating the action.
  const writer = useMemo(() => new Writer(), [name]);
  const obstacle = useAccess().can(...needs) ? props.obstacle : `Needs the grant ${needs[0]}`;
  const submit = (field: ActionContext['field']) => {
    dismissFailures(writer);
    return perform(props, writer, field);
  };
  const reportFailure = ({ message, hint }: Failure): void =>
    showToast('bad', `${name}: ${message}. ${hint}`, writer);
  const click = async (event: MouseEvent): Promise<void> => {
    if (isBusy || isRepeatedClick(event)) return;
    if (dialog !== undefined) {
      openDialog.set({ submitLabel: label, ...dialog, isDestructive, submit, reportFailure });
      return;
    }
    setBusy(true);
    const failure = await submit(() => '');
    setBusy(false);
    if (failure !== undefined) reportFailure(failure);
  };
  return (
    <button
      type="button"
      class={`${props.class ?? ''}${isDestructive ? ' destructive' : ''}`}
      disabled={obstacle !== undefined}
      title={obstacle ?? (isIconOnly ? name : undefined)}
      aria-label={name}
      aria-busy={isBusy}
      onClick={click}
    >
      {icon !== undefined && <Icon name={icon} />}
      {!isIconOnly && label}
    </button>
  );
}

/** Runs an action, and reports its success or returns its failure. The next user sees neither. */
async function perform<Result>(
  { run, done }: ActionProps<Result>,
  writer: Writer,
  field: ActionContext['field'],
): Promise<Failure | undefined> {
  const signedOut = session.value.signal;
  try {
    const result = await writer.attempt(write => run({ field, write }));
    if (done === undefined || signedOut.aborted) return undefined;
    const text = typeof done === 'string' ? done : done(result);
    showToast('good', writer.wasReplayed ? `${text} The earlier attempt had succeeded.` : text);
    return undefined;
  } catch (failure) {
    if (signedOut.aborted) return undefined;
    const { message, hint, isOutcomeUnknown } = toApiError(failure);
    const doubt = isOutcomeUnknown ? 'The change may have taken effect. ' : '';
    return { message, hint: doubt + hint };
  } finally {
    refreshResources();
  }
}
