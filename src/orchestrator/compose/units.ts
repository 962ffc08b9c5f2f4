import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import { addressesMax } from '../../machines/services/instance.ts';
import { publishedMax } from '../../machines/services/node.ts';
import {
  type Constraint,
  constraintsMax,
  contentMaxBytes,
  type Unit,
} from '../../machines/services/unit.ts';
import { BadDeployment } from './bad-deployment.ts';
import type { ComposeDocument } from './document-keys.ts';
import { groupsOf, type NamedService } from './groups.ts';
import { publishedBy } from './published.ts';
import { keepsData, type Refuse } from './references.ts';
import type { WrittenService } from './service-keys.ts';
import { limitsOf, workOf } from './unit-spec.ts';

/* Converts a compose file into units: groups of services that are placed and run together. */

type Group = readonly NamedService[];

const drivers = {
  ...{ Docker: 'docker', Process: 'process', Kubernetes: 'kubernetes', Mock: 'mock' },
} as const;
const restartOf = {
  always: 'always',
  'unless-stopped': 'always',
  any: 'always',
  'on-failure': 'onFailure',
  no: 'never',
  none: 'never',
} as const;
const orders = { 'start-first': 'startFirst', 'stop-first': 'stopFirst' } as const;

const usualStartMs = 60_000;
/** Start timeout for a unit that waits for an init service, whose duration is unknown. */
const longStartMs = 60 * 60 * 1000;
const usualDrainMs = 2000;

export const unitsOf = (document: ComposeDocument, refuse: Refuse): readonly Unit[] =>
  groupsOf(document).map(group => unitOf(group, document, refuse));

function unitOf(group: Group, document: ComposeDocument, refuse: Refuse): Unit {
  const [[name] = ['']] = group;
  const work = workOf(group, document);
  const content = utf8BytesOf(JSON.stringify(work));
  if (content.length > contentMaxBytes) throw tooLarge(`the service ${name}`, contentMaxBytes);
  const limits = group.map(([, service]) => limitsOf(service));
  const unit = {
    name,
    services: group.map(([one]) => one),
    driver: drivers[document.ServiceType],
    content,
    publishes: group.flatMap(publishedBy),
    needs: {
      cpuMille: limits.reduce((sum, { cpuMille }) => sum + cpuMille, 0),
      memoryMib: limits.reduce((sum, { memoryMib }) => sum + memoryMib, 0),
    },
    constraints: constraintsOf(group),
    startMaxMs: startMaxMsOf(group),
    ...agreementOf(group, refuse),
  };
  const portCount = work.services.reduce((sum, { ports = [] }) => sum + ports.length, 0);
  const counts = [
    ['ports', portCount, addressesMax],
    ['published ports', unit.publishes.length, publishedMax],
    ['constraints', unit.constraints.length, constraintsMax],
  ] as const;
  // The codecs for units and agent reports cannot encode more than these limits.
  for (const [what, count, max] of counts) {
    if (count > max) refuse(['services', name], `has ${count} ${what}: expected at most ${max}`);
  }
  return unit;
}

/**
 * Resolves the settings that all services of a unit must share, since they run and stop together.
 */
function agreementOf(
  group: Group,
  refuse: Refuse,
): Pick<Unit, 'replicas' | 'restart' | 'order' | 'drainMs' | 'mayOverlap'> {
  const said = <Value>(key: string, read: (service: WrittenService) => Value | undefined) =>
    agreedBy(group, key, read, refuse);
  /** A service that omits the key gets the default; it does not inherit another service's value. */
  const had = <Value>(
    key: string,
    usual: Value,
    read: (service: WrittenService) => Value | undefined,
    among = group,
  ): Value => agreedBy(among, key, service => read(service) ?? usual, refuse) ?? usual;
  const restart: Unit['restart'] = had('restart', 'always', restartSaid, lastingOf(group));
  return {
    replicas: had('replicas', 1, ({ deploy, scale }) => deploy?.replicas ?? scale),
    restart,
    // A one-off service must not overlap with its replacement.
    order: said('order', orderOf) ?? (restart === 'always' ? 'startFirst' : 'stopFirst'),
    drainMs: said('x-drain', service => service['x-drain']) ?? usualDrainMs,
    mayOverlap: had('x-fence', false, service => service['x-fence'] === 'keep'),
  };
}

export const tooLarge = (what: string, maxBytes: number): BadDeployment =>
  new BadDeployment(
    'tooLarge',
    `${what} is larger than ${maxBytes / 1024} KiB`,
    'Have the service read large data from a file or from the key-value store.',
  );

/** Returns the value shared by all services that set `key`. Rejects conflicting values. */
function agreedBy<Value>(
  group: Group,
  key: string,
  read: (service: WrittenService) => Value | undefined,
  refuse: Refuse,
): Value | undefined {
  const said = group.filter(([, service]) => read(service) !== undefined);
  const [first] = said;
  const value = first && read(first[1]);
  const other = said.find(([, service]) => read(service) !== value);
  if (first !== undefined && other !== undefined) {
    const why = `has a different "${key}" than ${first[0]}, which is placed with it`;
    refuse(['services', other[0]], `${why}: use the same value, or set x-split: service`);
  }
  return value;
}

const restartSaid = ({ restart, deploy }: WrittenService) => {
  const said = deploy?.restart_policy?.condition ?? restart;
  return said && restartOf[said];
};

/** Returns the update order that the service requires, or undefined if either order will do. */
function orderOf(service: WrittenService): Unit['order'] | undefined {
  const said = service.deploy?.update_config?.order;
  if (said !== undefined) return orders[said];
  return keepsData(service) ? 'stopFirst' : undefined;
}

/** Returns the group's placement constraints without duplicates. */
function constraintsOf(group: Group): readonly Constraint[] {
  const all = group.flatMap(([, { deploy }]) => deploy?.placement?.constraints ?? []);
  return [...new Map(all.map(one => [JSON.stringify(one), one])).values()];
}

const isAwaited = (group: Group, name: string): boolean =>
  group.some(
    ([, service]) => service.depends_on[name]?.condition === 'service_completed_successfully',
  );

/** Excludes init services, which run to completion before their dependents start. */
const lastingOf = (group: Group): Group => group.filter(([name]) => !isAwaited(group, name));

/** Computes a start timeout that allows for all health checks running in sequence. */
function startMaxMsOf(group: Group): number {
  const checksMs = group.reduce((sum, [, { healthcheck: check }]) => {
    const { start_period: startMs = 0, interval = 0, timeout = 0, retries = 0 } = check ?? {};
    return sum + startMs + retries * (interval + timeout);
  }, 0);
  const isLong = lastingOf(group).length < group.length;
  return Math.min(longStartMs, isLong ? longStartMs : usualStartMs + checksMs);
}
