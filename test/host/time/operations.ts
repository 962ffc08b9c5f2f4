import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { JobRecord } from '../../../src/machines/jobs/job.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { type LeasesState, leaseKey } from '../../../src/machines/leases/lease-table.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { ScriptedCluster } from './scripted-cluster.ts';

/** The fields that jobs and schedules share. */
export const jobFields = {
  ...{ type: 't', group: '', payload: encodeUtf8('1') },
  ...{ priority: undefined, ttlMs: undefined, rules: undefined },
};

/** Adds a job to a queue of the same name. */
export const addJob = (name: string, { delayMs = 0, startsAtMs = 0 } = {}): Operation => ({
  op: 'jobs.add',
  jobs: [{ ...jobFields, name, queue: name, delayMs, startsAtMs, after: undefined }],
});

export const claimJob = (name: string, leaseMs: number): Operation => ({
  op: 'jobs.claim',
  takers: [{ id: name, worker: name, queues: [name], max: 1, leaseMs }],
});

export const findJob = ({ state }: ScriptedCluster, name: string): JobRecord | undefined =>
  (state.states['jobs'] as JobsState).table.find(name);

/** Returns the ID of the new lease. */
export async function grantLease(cluster: ScriptedCluster, ttlMs: number): Promise<number> {
  await cluster.write({ op: 'leases.grant', ttlMs });
  return cluster.state.token;
}

export const hasLease = ({ state }: ScriptedCluster, lease: number): boolean =>
  (state.states['leases'] as LeasesState).granted.has(leaseKey(lease));
