import type { UnitSpec } from '../../spec/unit-spec.ts';
import type { UpdateConfig } from '../keys/update-keys.ts';
import type { Project } from '../project/read-project.ts';
import type { ServiceGroup } from './groups.ts';

type Policies = Pick<UnitSpec, 'updateConfig' | 'rollbackConfig'>;

export const updateOrders = { 'start-first': 'startFirst', 'stop-first': 'stopFirst' } as const;

/** Returns the keys of a unit's specification for `update_config` and `rollback_config`. */
export function translateUpdatePolicies(project: Project, group: ServiceGroup): Policies {
  const updateConfig = resolvePolicy(project, group, 'update_config');
  const rollbackConfig = resolvePolicy(project, group, 'rollback_config');
  return { ...(updateConfig && { updateConfig }), ...(rollbackConfig && { rollbackConfig }) };
}

/** The services of a unit are replaced together, so the first policy applies to all. */
function resolvePolicy(
  { report }: Project,
  group: ServiceGroup,
  key: 'update_config' | 'rollback_config',
): Policies['updateConfig'] {
  const [first, ...others] = group.flatMap(({ name, service }) => {
    const config = service.deploy?.[key];
    // The order of updates is a field of the unit itself.
    const policy = toPolicy(key === 'update_config' ? { ...config, order: undefined } : config);
    return JSON.stringify(policy) === '{}' ? [] : { name, policy };
  });
  for (const { name, policy } of others) {
    if (JSON.stringify(policy) === JSON.stringify(first?.policy)) continue;
    const problem = `is ignored: that of ${first?.name}, which is placed with it, applies`;
    report.warn(['services', name, 'deploy', key], problem);
  }
  return first?.policy;
}

function toPolicy(config: Partial<UpdateConfig> = {}): Policies['updateConfig'] {
  const { max_failure_ratio: ratio, order } = config;
  return {
    parallelism: config.parallelism,
    delayMs: config.delay,
    monitorMs: config.monitor,
    failuresMaxMille: ratio === undefined ? undefined : Math.round(1000 * ratio),
    failureAction: config.failure_action,
    order: order && updateOrders[order],
  };
}
