import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { Retention } from '../../storage/archive/journal-archive.ts';

const hourMs = 60 * 60 * 1000;

/** Converts the configured limits and retention to options of `createHost`. */
export const hostLimits = (configuration: LoadedConfiguration) => {
  const { limits } = configuration;
  const history = {
    setsMax: limits.historyMaxRevisions,
    bytesMax: limits.historyMaxBytes,
    ageMs: (limits.historyMaxHours ?? 0) * hourMs,
  };
  return { limits: { ...limits, history }, retention: retentionFor(configuration) };
};

const retentionFor = ({ retention }: LoadedConfiguration): Retention => ({
  maxBytes: retention.entriesMaxBytes,
  maxAgeMs:
    retention.entriesMaxHours === undefined ? undefined : retention.entriesMaxHours * hourMs,
});
