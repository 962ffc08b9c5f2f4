import { decodeUtf8, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { Unit } from '../../../machines/services/unit.ts';

/** Fields that servers running 0.3.0 refuse, and that come from keys which 0.3.0 ignored. */
const dispensableFields: ReadonlySet<string> = new Set([
  ...['imageHealth', 'usesImageStopSignal', 'pullPolicy', 'platform', 'runtime', 'aliases'],
  ...['hostname', 'domainName', 'extraHosts', 'dnsServers', 'dnsSearch', 'dnsOptions', 'hasTty'],
  ...['isStdinOpen', 'shmBytes', 'pidsMax', 'cpuShares', 'cpuSet', 'memoryReservationMib'],
  ...['ulimits', 'tmpfsOptions', 'securityOptions', 'internalNetworks', 'isNoCopy', 'propagation'],
  'runsOnce',
]);

type Spec = { services: { mounts: object[]; capabilities?: { add: string[] } }[] };

const withoutDispensable = <Value extends object>(value: Value): Value =>
  Object.fromEntries(Object.entries(value).filter(([key]) => !dispensableFields.has(key))) as Value;

/**
 * Returns the units as 0.3.0 would have read them, for a cluster that is being upgraded. Returns
 * undefined if that makes no difference.
 */
export function downgradeUnits(units: readonly Unit[]): readonly Unit[] | undefined {
  const downgraded = units.map(unit => {
    const spec = withoutDispensable(JSON.parse(decodeUtf8(unit.content)) as Spec);
    const services = spec.services.map(({ capabilities, ...service }) => ({
      ...withoutDispensable(service),
      mounts: service.mounts.map(withoutDispensable),
      // 0.3.0 drops every capability anyway.
      ...(capabilities?.add.length && { capabilities }),
    }));
    return { ...unit, content: encodeUtf8(JSON.stringify({ ...spec, services })) };
  });
  return downgraded.some(({ content }, index) => content !== units[index]?.content)
    ? downgraded
    : undefined;
}
