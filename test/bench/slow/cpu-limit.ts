import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

const periodUs = 100_000;

/** Limits a process as Kubernetes does, until `scope` ends. It needs root. */
export function limitCpu(scope: TeardownScope, pid: number, cores: number): void {
  const isV1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us');
  const root = `/sys/fs/cgroup${isV1 ? '/cpu' : ''}`;
  const group = `${root}/gossip-raft-bench-${pid}`;
  const membership = isV1 ? /[:,]cpu(?:,\w+)*:(.*)/ : /^0::(.*)/m;
  const origin = root + membership.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1];
  const quotaUs = Math.round(cores * periodUs);
  // The high weight makes the limit a guarantee too, whatever else the machine does.
  const settings = isV1
    ? { 'cpu.cfs_quota_us': quotaUs, 'cpu.shares': 20_000 }
    : { 'cpu.max': quotaUs, 'cpu.weight': 2000 };
  mkdirSync(group);
  const remove = async (): Promise<boolean> => {
    // The process may have started others, and any of them may exit meanwhile.
    for (const member of readFileSync(`${group}/cgroup.procs`, 'utf8').match(/[1-9]\d*/g) ?? [])
      writeFileSync(`${origin}/cgroup.procs`, member);
    await rmdir(group);
    return true;
  };
  scope.teardown(() => until(`${group} to be empty`, () => remove().catch(() => false)));
  for (const [file, value] of Object.entries({ ...settings, 'cgroup.procs': pid }))
    writeFileSync(`${group}/${file}`, String(value));
}
