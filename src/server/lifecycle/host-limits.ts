import type { JournalLimits } from '../../common/journal-limits.ts';
import { hourMs } from '../../common/units.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { CodeChannel } from '../../host/custom/isolation/protocol.ts';
import { pageCacheBudgetBytes } from '../core/memory-budget.ts';
import { runWithin } from '../core/run-within.ts';

const defaultMigrationTimeoutMs = 30_000;

/** Converts the configured limits and retention to options of `createHost`. */
export const toHostLimits = (
  configuration: LoadedConfiguration,
  space: { readonly isFull: boolean },
  channel: CodeChannel | undefined,
) => {
  const { limits, timing } = configuration;
  const historyLimits = {
    setsMax: limits.historyMaxRevisions,
    bytesMax: limits.historyMaxBytes,
    ageMs: (limits.historyMaxHours ?? 0) * hourMs,
  };
  return {
    limits: { ...limits, history: historyLimits, pageCacheMaxBytes: pageCacheBudgetBytes(limits) },
    codeLimits: {
      callMs: limits.machineTimeoutMs ?? Math.ceil(timing.electionMs / 4),
      migrationMs: limits.migrationTimeoutMs ?? defaultMigrationTimeoutMs,
      runWithin,
      channel,
    },
    retention: toRetention(configuration),
    isDiskFull: () => space.isFull,
  };
};

const toRetention = ({ retention }: LoadedConfiguration): JournalLimits => ({
  maxBytes: retention.entriesMaxBytes,
  maxAgeMs:
    retention.entriesMaxHours === undefined ? undefined : retention.entriesMaxHours * hourMs,
});
