import type { ClusterConfiguration, Workloads } from './cluster-configuration.ts';

/** Settings that a server reads only at startup. */
const startupOnlyFields = [
  'statefulSet',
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
): string[] => {
  const running = { ...before, workloads: withAllowListOf(before.workloads, after) };
  return startupOnlyFields.filter(
    field => JSON.stringify(running[field]) !== JSON.stringify(after[field]),
  );
};

/**
 * Returns the `workloads` section in effect after an edit. Only its allow list is reloaded; adding
 * or removing the whole section needs a restart.
 */
export const withAllowListOf = (
  workloads: Workloads | undefined,
  edited: Pick<ClusterConfiguration, 'workloads'>,
): Workloads | undefined =>
  workloads && { ...workloads, allow: edited.workloads?.allow ?? workloads.allow };
