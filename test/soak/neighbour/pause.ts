import type { Period } from './pause-profile.ts';

/** A time for which a process did not yield, as probe.ts reports it. */
export type Pause = Period & {
  readonly cpuMs: number;
  readonly collectingPercent: number;
};

export const findLongest = (pauses: readonly Pause[]): Pause =>
  pauses.reduce((longest, pause) => (pause.cpuMs > longest.cpuMs ? pause : longest));
