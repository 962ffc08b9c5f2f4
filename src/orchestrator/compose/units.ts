import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { addressesMax } from '../../machines/services/instance.ts';
import { publishedPortsMax } from '../../machines/services/node.ts';
import {
  type Constraint,
  constraintsMax,
  contentMaxBytes,
  type Unit,
} from '../../machines/services/unit.ts';
import { BadDeployment } from './bad-deployment.ts';
import type { ComposeDocument } from './document-keys.ts';
import { groupServices, type NamedService } from './groups.ts';
import { listPublishedPorts } from './published.ts';
import { isStateful, type Reject } from './references.ts';
import type { ComposeService } from './service-keys.ts';
import { getLimits, toUnitSpec } from './unit-spec.ts';

/* Converts a compose file into units: groups of services that are placed and run together. */

type Group = readonly NamedService[];

const drivers = {
  ...{ Docker: 'docker', Process: 'process', Kubernetes: 'kubernetes', Mock: 'mock' },
} as const;
const restartPolicies = {
  always: 'always',
  'unless-stopped': 'always',
  any: 'always',
  'on-failure': 'onFailure',
  no: 'never',
  none: 'never',
} as const;
const orders = { 'start-first': 'startFirst', 'stop-first': 'stopFirst' } as const;

const defaultStartMs = 60_000;
/** Start timeout for services that wait for an init service to finish, which can take any time. */
const longStartMs = 60 * 60 * 1000;
const defaultDrainMs = 2000;

export const toUnits = (document: ComposeDocument, reject: Reject): readonly Unit[] =>
  groupServices(document).map(group => toUnit(group, document, reject));

function toUnit(group: Group, document: ComposeDocument, reject: Reject): Unit {
  const [[name] = ['']] = group;
  const spec = toUnitSpec(group, document);
  const content = encodeUtf8(JSON.stringify(spec));
  if (content.length > contentMaxBytes) throw tooLarge(`the service ${name}`, contentMaxBytes);
  const limits = group.map(([, service]) => getLimits(service));
  const unit = {
    name,
    services: group.map(([serviceName]) => serviceName),
    driver: drivers[document.ServiceType],
    content,
    publishes: group.flatMap(listPublishedPorts),
    needs: {
      cpuMille: limits.reduce((sum, { cpuMille }) => sum + cpuMille, 0),
      memoryMib: limits.reduce((sum, { memoryMib }) => sum + memoryMib, 0),
    },
    constraints: mergeConstraints(group),
    startMaxMs: computeStartTimeoutMs(group),
    ...resolveSharedSettings(group, reject),
  };
  const portCount = spec.services.reduce((sum, { ports = [] }) => sum + ports.length, 0);
  const counts = [
    ['ports', portCount, addressesMax],
    ['published ports', unit.publishes.length, publishedPortsMax],
    ['constraints', unit.constraints.length, constraintsMax],
  ] as const;
  // Enforce the limits of the binary format in which deployments and status reports are stored.
  for (const [subject, count, max] of counts) {
    if (count > max) reject(['services', name], `has ${count} ${subject}: expected at most ${max}`);
  }
  return unit;
}

/**
 * Resolves the settings that all services in a group must share, since they run and stop together.
 */
function resolveSharedSettings(
  group: Group,
  reject: Reject,
): Pick<Unit, 'replicas' | 'restart' | 'order' | 'drainMs' | 'mayOverlap'> {
  const explicit = <Value>(key: string, read: (service: ComposeService) => Value | undefined) =>
    requireSameValue(group, key, read, reject);
  /**
   * Resolves a setting that all services in the group must agree on. A service that omits the key
   * counts as having the default value.
   */
  const withDefault = <Value>(
    key: string,
    fallback: Value,
    read: (service: ComposeService) => Value | undefined,
    services = group,
  ): Value =>
    requireSameValue(services, key, service => read(service) ?? fallback, reject) ?? fallback;
  const restart: Unit['restart'] = withDefault(
    'restart',
    'always',
    getRestartPolicy,
    withoutInitServices(group),
  );
  return {
    replicas: withDefault('replicas', 1, ({ deploy, scale }) => deploy?.replicas ?? scale),
    restart,
    // A service that runs to completion must not run at the same time as its replacement.
    order: explicit('order', getUpdateOrder) ?? (restart === 'always' ? 'startFirst' : 'stopFirst'),
    drainMs: explicit('x-drain', service => service['x-drain']) ?? defaultDrainMs,
    mayOverlap: withDefault('x-fence', false, service => service['x-fence'] === 'keep'),
  };
}

export const tooLarge = (subject: string, maxBytes: number): BadDeployment =>
  new BadDeployment(
    'tooLarge',
    `${subject} is larger than ${maxBytes / 1024} KiB`,
    'Have the service read large data from a file or from the key-value store.',
  );

/** Returns the value shared by all services that set `key`. Rejects conflicting values. */
function requireSameValue<Value>(
  group: Group,
  key: string,
  read: (service: ComposeService) => Value | undefined,
  reject: Reject,
): Value | undefined {
  const explicit = group.filter(([, service]) => read(service) !== undefined);
  const [first] = explicit;
  const value = first && read(first[1]);
  const other = explicit.find(([, service]) => read(service) !== value);
  if (first !== undefined && other !== undefined) {
    const reason = `has a different "${key}" than ${first[0]}, which is placed with it`;
    reject(['services', other[0]], `${reason}: use the same value, or set x-split: service`);
  }
  return value;
}

const getRestartPolicy = ({ restart, deploy }: ComposeService) => {
  const explicit = deploy?.restart_policy?.condition ?? restart;
  return explicit && restartPolicies[explicit];
};

/** Returns the update order that the service requires, or undefined if either order will do. */
function getUpdateOrder(service: ComposeService): Unit['order'] | undefined {
  const explicit = service.deploy?.update_config?.order;
  if (explicit !== undefined) return orders[explicit];
  return isStateful(service) ? 'stopFirst' : undefined;
}

/** Returns the group's placement constraints without duplicates. */
function mergeConstraints(group: Group): readonly Constraint[] {
  const constraints = group.flatMap(([, { deploy }]) => deploy?.placement?.constraints ?? []);
  return [
    ...new Map(constraints.map(constraint => [JSON.stringify(constraint), constraint])).values(),
  ];
}

const isAwaited = (group: Group, name: string): boolean =>
  group.some(
    ([, service]) => service.depends_on[name]?.condition === 'service_completed_successfully',
  );

/** Excludes init services, which run to completion before their dependents start. */
const withoutInitServices = (group: Group): Group =>
  group.filter(([name]) => !isAwaited(group, name));

/** Computes a start timeout that allows for all health checks running in sequence. */
function computeStartTimeoutMs(group: Group): number {
  const checksMs = group.reduce((sum, [, { healthcheck: check }]) => {
    const { start_period: startMs = 0, interval = 0, timeout = 0, retries = 0 } = check ?? {};
    return sum + startMs + retries * (interval + timeout);
  }, 0);
  const hasInitService = withoutInitServices(group).length < group.length;
  return Math.min(longStartMs, hasInitService ? longStartMs : defaultStartMs + checksMs);
}
