import {
  type AllowList,
  describeRemedy,
  isAllowed,
  type Requirement,
} from '../../spec/requirements.ts';
import type { Project } from '../project/read-project.ts';

/** Number of allowed entries that a refusal lists. */
const shownEntriesMax = 10;

/**
 * Reports the requirements that the operator has not allowed. This only gives the user early
 * feedback: each server checks again against its own configuration and file system.
 */
export function checkAllowed(
  { report }: Project,
  requirements: readonly Requirement[],
  allow: AllowList,
): void {
  for (const requirement of requirements) {
    if (requirement.isOptional || isAllowed(requirement, allow)) continue;
    const { service, key, setting, value } = requirement;
    const path = ['services', service, key];
    const remedy = describeRemedy(requirement);
    if (value === true) {
      report.error(path, `needs an opt-in from the operator: ${remedy}`);
      continue;
    }
    const entries = allow[setting];
    const allowed =
      (Array.isArray(entries) && entries.slice(0, shownEntriesMax).join(', ')) || 'none';
    const verb = key === 'image' || key === 'command' ? 'is' : 'uses';
    const rule = `violates the rule "allowed ${setting}": the servers allow ${allowed}`;
    report.error(path, `${verb} ${value}, which ${rule}; ${remedy}`);
  }
}
