import { type ByteString, encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Deployment, Plan } from './state.ts';
import type { Unit } from './unit.ts';

/*
 * A unit's content holds its secrets, and its variables and arguments often hold passwords. Only the
 * agent that runs the unit may see it, so results and logs leave out the content and the source file.
 */

const empty = encodeUtf8('');

/**
 * Returns the comment that `gossip-raft deploy` puts before a source file, or an empty string. It
 * says where the project comes from, and is the only part of the source that results keep.
 */
export const findOriginLine = (source: ByteString): ByteString =>
  encodeUtf8(/^# gossip-raft origin [0-9a-f]{1,2000}\n/.exec(source)?.[0] ?? '');

const redactUnit = (unit: Unit): Unit => ({ ...unit, content: empty });

const redactPlan = ({ units, source }: Plan): Plan => ({
  units: units.map(({ version, unit }) => ({ version, unit: redactUnit(unit) })),
  source: findOriginLine(source),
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
