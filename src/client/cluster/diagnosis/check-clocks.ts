import { clockSkewMaxMs, describeClockSkew } from '../../../common/clock-skew.ts';
import { timeConditions } from '../../../common/conditions/time.ts';
import { formatDuration } from '../../../common/format-duration.ts';
import type { ClockOffset } from './collect-evidence.ts';
import { type Check, noDataResult, warning } from './finding.ts';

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
    if (Math.abs(skewMs) - uncertaintyMs - reference.uncertaintyMs <= clockSkewMaxMs) return [];
    const cause = describeClockSkew(name, skewMs, reference.name);
    return warning('clockSkew', servers, cause, timeConditions.clockSkew.remedy);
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
