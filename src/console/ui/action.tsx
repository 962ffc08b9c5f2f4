import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { toApiError } from '../api/http.ts';
import { refreshResources } from '../api/use-resource.ts';
import { capitalize } from '../model/format.ts';
import type { Permission } from '../model/grants.ts';
import { useAccess } from '../state/session.ts';
import { openDialog } from './dialog.tsx';
import { Icon, type IconName } from './icon.tsx';
import { showToast } from './toasts.tsx';

type ActionProps = {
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
  /** Receives the values of the dialog's fields. */
  readonly run: (field: (name: string) => string) => Promise<unknown>;
  /** The message that reports success. */
  readonly done?: string;
};

/** A button that changes the cluster. It is disabled unless the caller's token allows the change. */
export function Action(props: ActionProps) {
  const { label, subject, icon, isIconOnly, needs, dialog, isDestructive = false, done } = props;
  const [isBusy, setBusy] = useState(false);
  const obstacle = useAccess().can(...needs) ? props.obstacle : `Needs the grant ${needs[0]}`;
  const submit = async (field: (name: string) => string): Promise<void> => {
    await props.run(field).finally(refreshResources);
    if (done !== undefined) showToast('good', done);
  };
  const click = (): void => {
    if (dialog !== undefined) {
      openDialog.set({ submitLabel: label, ...dialog, isDestructive, submit });
    } else if (!isBusy) {
      setBusy(true);
      submit(() => '')
        .catch(reportFailure)
        .finally(() => setBusy(false));
    }
  };
  const name = subject === undefined ? label : `${label} ${subject}`;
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

export function reportFailure(failure: unknown): void {
  const { message, hint } = toApiError(failure);
  showToast('bad', `${capitalize(message)}. ${hint}`);
}
