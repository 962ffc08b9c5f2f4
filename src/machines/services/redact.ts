import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Deployment, Plan } from './state.ts';
import type { Unit } from './unit.ts';

/*
 * A unit's content holds its secrets, and its variables and arguments often hold passwords. Only the
 * agent that runs the unit may see it, so results and logs leave out the content and the source file.
 */

const empty = encodeUtf8('');

const redactUnit = (unit: Unit): Unit => ({ ...unit, content: empty });

const redactPlan = ({ units }: Plan): Plan => ({
  units: units.map(({ version, unit }) => ({ version, unit: redactUnit(unit) })),
  source: empty,
});

export const redactDeployment = ({ plan, before, ...deployment }: Deployment): Deployment => ({
  ...deployment,
  plan: redactPlan(plan),
  before: before && redactPlan(before),
});

/** Redacts the input of `services.deploy`. */
export const redactSpec = ({ units }: { readonly units: readonly Unit[] }) => ({
  units: units.map(redactUnit),
  source: empty,
});
