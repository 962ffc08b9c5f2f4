import type { Writer } from '../api/writer.ts';
import { session } from '../state/session.ts';
import { Store, useStore } from '../state/store.ts';
import { Icon } from './icon.tsx';
import { Visible } from './visible.tsx';

type Toast = {
  readonly id: number;
  readonly tone: 'good' | 'bad';
  readonly text: string;
  /** The writer of the action that failed. */
  readonly writer: Writer | undefined;
};

const toastsMax = 3;
const successVisibleMs = 4000;
const toasts = new Store<readonly Toast[]>([]);
let toastCount = 0;
session.subscribe(() => toasts.set([]));

const dismiss = (id: number): void => toasts.set(toasts.value.filter(toast => toast.id !== id));

/** Removes the failures of an action that the user repeats. */
export const dismissFailures = (writer: Writer): void =>
  toasts.set(toasts.value.filter(toast => toast.writer !== writer));

/** Reports the outcome of an action. A failure stays until it is dismissed. */
export function showToast(tone: Toast['tone'], text: string, writer?: Writer): void {
  toastCount += 1;
  const id = toastCount;
  // A success makes room first, so that it does not push out a failure.
  const [oldest] = [...toasts.value.filter(toast => toast.tone === 'good'), ...toasts.value];
  if (oldest !== undefined && toasts.value.length >= toastsMax) dismiss(oldest.id);
  toasts.set([...toasts.value, { id, tone, text, writer }]);
  if (tone === 'good') setTimeout(() => dismiss(id), successVisibleMs);
}

export const Toasts = () => (
  <div class="toasts" role="status">
    {useStore(toasts).map(({ id, tone, text }) => (
      <div key={id} class={`toast ${tone}`}>
        <Icon name={tone === 'good' ? 'check' : 'warning'} />
        <span>
          <Visible text={text} />
        </span>
        <button type="button" class="quiet" aria-label="Dismiss" onClick={() => dismiss(id)}>
          <Icon name="close" />
        </button>
      </div>
    ))}
  </div>
);
