/** Wall clocks may differ by this much. */
export const clockSkewMaxMs = 1000;

/** Describes how far the clock of `name` is ahead of that of `reference`, or behind it. */
export function describeClockSkew(name: string, skewMs: number, reference: string): string {
  const direction = skewMs > 0 ? 'ahead of' : 'behind';
  return `the clock of ${name} is ${formatTimeSpan(Math.abs(skewMs))} ${direction} that of ${reference}`;
}

export function formatTimeSpan(ms: number): string {
  if (ms < 1000) return `${Math.ceil(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}
