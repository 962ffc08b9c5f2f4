import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

const periodUs = 100_000;

/** Limits a process as Kubernetes does. It needs root, and the process must end before `scope`. */
export function limitCpu(scope: TeardownScope, pid: number, cores: number): void {
  const isV1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us');
  const group = `/sys/fs/cgroup/${isV1 ? 'cpu/' : ''}gossip-raft-bench-${pid}`;
  const quotaUs = Math.round(cores * periodUs);
  // The high weight makes the limit a guarantee too, whatever else the machine does.
  const settings = isV1
    ? { 'cpu.cfs_quota_us': quotaUs, 'cpu.shares': 20_000 }
    : { 'cpu.max': quotaUs, 'cpu.weight': 2000 };
  mkdirSync(group);
  const remove = (): Promise<boolean> =>
    rmdir(group).then(
      () => true,
      () => false,
    );
  scope.teardown(() => until(`${group} to be empty`, remove));
  for (const [file, value] of Object.entries({ ...settings, 'cgroup.procs': pid }))
    writeFileSync(`${group}/${file}`, String(value));
}
