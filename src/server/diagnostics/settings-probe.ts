import { formatAddress } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { defaultPriority } from '../../common/types.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { listRestartSettings } from '../../config/restart-settings.ts';
import type { SettingsProbe as SettingsReport } from '../../transport/generated/gossipraft/SettingsProbe.ts';

/** Limits that should be the same on all servers. The others may depend on a server's hardware. */
const sharedLimits = [
  'bodyMaxBytes',
  'uncommittedMaxBytes',
  'pullDepthMax',
  'idempotencyMaxBytes',
  'historyMaxRevisions',
  'historyMaxBytes',
  'historyMaxHours',
  'jobsMaxBytes',
  'transactionMaxCost',
  'memoryQuotaBytes',
] as const;

/** Returns a function that reports the settings in effect, and how the file has changed since now. */
export function createSettingsProbe(configuration: LoadedConfiguration): () => SettingsReport {
  const { path, limits, retention } = configuration;
  const values = Object.fromEntries(
    [
      ...sharedLimits.map(name => [`limits.${name}`, limits[name]] as const),
      ['retention.entriesMaxBytes', retention.entriesMaxBytes] as const,
      ['retention.entriesMaxHours', retention.entriesMaxHours] as const,
    ].map(([name, value]) => [name, String(value ?? 'unset')]),
  );
  // An embedding program may have changed `configuration`, or may have no file at all.
  const startupFile = tryLoad(path);
  return () => {
    if (startupFile instanceof StartupError) return { values };
    const file = tryLoad(path);
    if (file instanceof StartupError) return { values, fileError: file.message };
    const awaitingRestart = listRestartSettings(startupFile, file);
    if (file.statefulSet !== undefined) return { values, awaitingRestart };
    const listedServers = Object.keys(file.nodes);
    const listedNonVoters = listedServers.filter(id => file.nodes[id]?.voter === false);
    const listedAddresses = Object.values(file.nodes).map(node => formatAddress(node));
    return {
      values: { ...values, ...listOwnSettings(file) },
      listedServers,
      listedNonVoters,
      listedAddresses,
      awaitingRestart,
    };
  };
}

/** A server reads only its own values, so an edit of another server's file would go unnoticed. */
const listOwnSettings = ({ nodes }: LoadedConfiguration): Record<string, string> =>
  Object.fromEntries(
    Object.entries(nodes).flatMap(([id, { voter, zone, priority = defaultPriority }]) => [
      [`nodes.${id}.zone`, zone || 'unset'],
      ...(voter === false ? [] : [[`nodes.${id}.priority`, String(priority)]]),
    ]),
  );

function tryLoad(path: string): LoadedConfiguration | StartupError {
  try {
    return loadConfiguration(path);
  } catch (error) {
    if (error instanceof StartupError) return error;
    throw error;
  }
}
