const paths = {
  check: 'm3.5 8.5 3 3 6-7',
  close: 'm4 4 8 8m0-8-8 8',
  warning: 'M8 4v5m0 2.9v.1',
  plus: 'M8 3v10M3 8h10',
  cut: 'M5.6 5.6 14 12M5.6 10.4 14 4M6 4.5a2 2 0 1 1-4 0 2 2 0 0 1 4 0m0 7a2 2 0 1 1-4 0 2 2 0 0 1 4 0',
  pause: 'M5.5 3.5v9m5-9v9',
  play: 'M5 3v10l8-5z',
  power: 'M8 2v6M4.6 4.2a5.2 5.2 0 1 0 6.8 0',
  restart: 'M13 8a5 5 0 1 1-1.6-3.7L13 5.8M13 2.5v3.3H9.7',
  relay: 'M2 11c1.5-7 10.5-7 12 0m0 0-3-1.5m3 1.5 1-3',
  sun: 'M8 1.5v1m0 11v1M1.5 8h1m11 0h1M3.4 3.4l.7.7m7.8 7.8.7.7m0-9.2-.7.7m-7.8 7.8-.7.7M11 8a3 3 0 1 1-6 0 3 3 0 0 1 6 0',
  moon: 'M13.5 9.5a5.8 5.8 0 1 1-7-7 4.6 4.6 0 0 0 7 7',
  screen: 'M2 3h12v8H2zm3.5 11h5M8 11v3',
} as const;

export type IconName = keyof typeof paths;

/** A decorative icon. Its meaning must also be given as text. */
export const Icon = ({ name }: { readonly name: IconName }) => (
  <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
    <path d={paths[name]} />
  </svg>
);
