import type { HostOptions } from '../../host/create-host.ts';
import { defaultJobsMaxBytes } from '../../machines/jobs/state.ts';
import { defaultHistoryLimits } from '../../machines/kv/state.ts';
import type { Environment } from './environment.ts';

/** Assumed entry size, used to convert the snapshot interval from entries to bytes. */
const assumedEntryBytes = 150;

export const createHostLimits = ({
  snapshotInterval,
  workload,
  seed,
}: Environment['options']): HostOptions['limits'] => ({
  snapshotIntervalBytes:
    snapshotInterval === 0 ? Number.POSITIVE_INFINITY : snapshotInterval * assumedEntryBytes,
  idempotencyMaxBytes: workload.idempotencyMaxBytes,
  history: { ...defaultHistoryLimits, setsMax: workload.historySetsMax },
  jobsMaxBytes: defaultJobsMaxBytes,
  // The smaller size holds only a few runs.
  pageCacheMaxBytes: seed % 2 === 0 ? 256 * 1024 : 8 * 1024,
});
