import { createPersistentStore } from '../state/environment.ts';
import { useStore } from '../state/store.ts';
import { Icon } from './icon.tsx';

const themes = [
  { name: 'system', icon: 'screen' },
  { name: 'light', icon: 'sun' },
  { name: 'dark', icon: 'moon' },
] as const;

const theme = createPersistentStore('theme');
const applyTheme = (): void => {
  document.documentElement.dataset['theme'] = theme.value ?? 'system';
};
theme.subscribe(applyTheme);
applyTheme();

/** Cycles through the colour themes. */
export function ThemeButton() {
  const currentName = useStore(theme);
  const current = themes.find(({ name }) => name === currentName) ?? themes[0];
  const next = themes[themes.indexOf(current) + 1] ?? themes[0];
  const label = `Theme: ${current.name}. Switch to ${next.name}`;
  return (
    <button
      type="button"
      class="quiet"
      title={label}
      aria-label={label}
      onClick={() => theme.set(next.name)}
    >
      <Icon name={current.icon} />
    </button>
  );
}
