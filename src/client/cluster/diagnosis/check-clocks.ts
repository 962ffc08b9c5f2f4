import type { ClockOffset } from './collect-evidence.ts';
import { type Check, noDataResult, warning } from './finding.ts';

const skewMaxMs = 1000;

type Clock = ClockOffset & { readonly name: string; readonly servers: readonly string[] };

/** Compares the wall clocks of the servers and the observer with their median. */
export const checkClocks: Check = (_view, { observer, servers }) => {
  const serverClocks = servers.flatMap(({ id, clock }) =>
    clock === undefined ? [] : [{ ...clock, name: id, servers: [id] }],
  );
  if (serverClocks.length === 0) return noDataResult();
  const clocks = [...serverClocks, { name: observer, servers: [], offsetMs: 0, uncertaintyMs: 0 }];
  const reference = findMedian(clocks);
  const findings = clocks.flatMap(({ name, servers, offsetMs, uncertaintyMs }) => {
    const skewMs = offsetMs - reference.offsetMs;
    if (Math.abs(skewMs) - uncertaintyMs - reference.uncertaintyMs <= skewMaxMs) return [];
    const direction = skewMs > 0 ? 'ahead of' : 'behind';
    return warning(
      'clockSkew',
      servers,
      `the clock of ${name} is ${formatDuration(Math.abs(skewMs))} ${direction} that of ${reference.name}`,
      'Synchronize the clocks with NTP. Schedules and the expiry of tokens and certificates ' +
        'depend on them.',
    );
  });
  const offsetsMs = clocks.map(({ offsetMs }) => offsetMs);
  const spreadMs = Math.max(...offsetsMs) - Math.min(...offsetsMs);
  return { findings, summary: `within ${formatDuration(spreadMs)} of each other` };
};

/** Of two middle clocks, returns the one that is closer to the observer's. */
function findMedian(clocks: readonly Clock[]): Clock {
  const sorted = clocks.toSorted((a, b) => a.offsetMs - b.offsetMs);
  const middle = (sorted.length - 1) / 2;
  return sorted
    .slice(Math.floor(middle), Math.ceil(middle) + 1)
    .reduce((a, b) => (Math.abs(a.offsetMs) <= Math.abs(b.offsetMs) ? a : b));
}

function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.ceil(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}
