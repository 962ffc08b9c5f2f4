import type { ClusterConfiguration } from './cluster-configuration.ts';

/** Settings that a server reads only at startup. */
const startupOnlyFields = [
  'clusterName',
  'dataDirectory',
  'timing',
  'limits',
  'retention',
  'workloads',
  'allowedHosts',
] as const;

/** Lists the changed settings that take effect only after a restart. */
export const listRestartSettings = (
  before: ClusterConfiguration,
  after: ClusterConfiguration,
): string[] =>
  startupOnlyFields.filter(field => JSON.stringify(before[field]) !== JSON.stringify(after[field]));
