import { join } from 'node:path';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { listCgroups, readIfPresent } from '../../common/platform/cgroups.ts';
import type { View } from '../../consensus/index.ts';

/** The throttled share is measured over at least this many scheduler periods, normally of 100 ms. */
const periodsMin = 20;
const throttledShareMax = 0.25;

type CpuLimit = { readonly cores: number; readonly periods: number; readonly throttled: number };
type SlownessView = Pick<View, 'identity' | 'timings' | 'isOverloaded' | 'syncMs'>;

/** Returns a source of conditions that names the cause when this server is slow. */
export function createSlownessSource(
  view: SlownessView,
  read = readIfPresent,
): () => ConditionReport[] {
  let sampled = { periods: 0, throttled: 0 };
  let throttledShare = 0;
  let isDiskSlow = false;
  const { id } = view.identity;

  const listCpuLimit = (): ConditionReport[] => {
    const limit = readCpuLimit(read);
    if (limit === undefined) return [];
    if (limit.periods - sampled.periods >= periodsMin) {
      throttledShare = (limit.throttled - sampled.throttled) / (limit.periods - sampled.periods);
      sampled = limit;
    }
    if (throttledShare <= throttledShareMax) return [];
    const cause =
      `${id} reaches its CPU limit of ${Number(limit.cores.toFixed(3))} cores ` +
      `${Math.round(100 * throttledShare)} % of the time`;
    return [{ code: 'cpuLimited', cause }];
  };

  return () => {
    const { isOverloaded, syncMs, timings } = view;
    // A busy process notices late that a write has completed, so it starts no report of its disk.
    isDiskSlow = syncMs >= timings.electionTimeoutMs / 2 && (isDiskSlow || !isOverloaded);
    const cause = `a log write takes ${Math.round(syncMs)} ms to become durable on ${id}`;
    return [
      ...(isOverloaded ? listCpuLimit() : []),
      ...(isDiskSlow ? [{ code: 'diskSlow', cause, isAdvisory: false } as const] : []),
    ];
  };
}

/** Returns the lowest CPU limit among this process's cgroups, with its counters. */
function readCpuLimit(read: typeof readIfPresent): CpuLimit | undefined {
  const limits = listCgroups('cpu', read).flatMap(directory => {
    const readFile = (name: string): string => read(join(directory, `cpu.${name}`));
    const text = readFile('max') || `${readFile('cfs_quota_us')} ${readFile('cfs_period_us')}`;
    const [quota = 0, period = 0] = text.split(' ').map(Number);
    if (!(quota > 0)) return [];
    const stat = readFile('stat');
    const count = (name: string): number =>
      Number(new RegExp(`${name} (\\d+)`).exec(stat)?.[1] ?? 0);
    return [
      { cores: quota / period, periods: count('nr_periods'), throttled: count('nr_throttled') },
    ];
  });
  return limits.sort((a, b) => a.cores - b.cores)[0];
}
