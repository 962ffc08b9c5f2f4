import { Store, useStore } from '../state/store.ts';
import { Icon } from './icon.tsx';

type Toast = { readonly id: number; readonly tone: 'good' | 'bad'; readonly text: string };

const toastsMax = 3;
const successVisibleMs = 4000;
const toasts = new Store<readonly Toast[]>([]);
let toastCount = 0;

const dismiss = (id: number): void => toasts.set(toasts.value.filter(toast => toast.id !== id));

/** Reports the outcome of an action. A failure stays until it is dismissed. */
export function showToast(tone: Toast['tone'], text: string): void {
  toastCount += 1;
  const id = toastCount;
  toasts.set([...toasts.value, { id, tone, text }].slice(-toastsMax));
  if (tone === 'good') setTimeout(() => dismiss(id), successVisibleMs);
}

export const Toasts = () => (
  <div class="toasts" role="status">
    {useStore(toasts).map(({ id, tone, text }) => (
      <div key={id} class={`toast ${tone}`}>
        <Icon name={tone === 'good' ? 'check' : 'warning'} />
        <span>{text}</span>
        <button type="button" class="quiet" aria-label="Dismiss" onClick={() => dismiss(id)}>
          <Icon name="close" />
        </button>
      </div>
    ))}
  </div>
);
