import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { addressesMax } from '../../machines/services/instance.ts';
import { publishedPortsMax } from '../../machines/services/node.ts';
import {
  type Constraint,
  constraintsMax,
  driverConfigMaxBytes,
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

type ServiceGroup = readonly NamedService[];

const driverByServiceType = {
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
const updateOrders = { 'start-first': 'startFirst', 'stop-first': 'stopFirst' } as const;

const defaultStartTimeoutMs = 60_000;
/** Start timeout for services that wait for an init service to finish, which can take any time. */
const initServiceTimeoutMs = 60 * 60 * 1000;
const defaultDrainMs = 2000;

export const toUnits = (document: ComposeDocument, reject: Reject): readonly Unit[] =>
  groupServices(document).map(group => toUnit(group, document, reject));

function toUnit(group: ServiceGroup, document: ComposeDocument, reject: Reject): Unit {
  const [[name] = ['']] = group;
  const spec = toUnitSpec(group, document);
  const content = encodeUtf8(JSON.stringify(spec));
  if (content.length > driverConfigMaxBytes)
    throw createTooLargeError(`the service ${name}`, driverConfigMaxBytes);
  const limits = group.map(([, service]) => getLimits(service));
  const unit = {
    name,
    services: group.map(([serviceName]) => serviceName),
    driver: driverByServiceType[document.ServiceType],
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
  const limitChecks = [
    ['ports', portCount, addressesMax],
    ['published ports', unit.publishes.length, publishedPortsMax],
    ['constraints', unit.constraints.length, constraintsMax],
  ] as const;
  // Enforce the limits of the binary format in which deployments and status reports are stored.
  for (const [subject, count, max] of limitChecks) {
    if (count > max) reject(['services', name], `has ${count} ${subject}: expected at most ${max}`);
  }
  return unit;
}

/**
 * Resolves the settings that all services in a group must share, since they run and stop together.
 */
function resolveSharedSettings(
  group: ServiceGroup,
  reject: Reject,
): Pick<Unit, 'replicas' | 'restart' | 'order' | 'drainMs' | 'mayOverlap'> {
  const resolveExplicit = <Value>(
    key: string,
    readSetting: (service: ComposeService) => Value | undefined,
  ) => requireSameValue(group, key, readSetting, reject);
  /**
   * Resolves a setting that all services in the group must agree on. A service that omits the key
   * counts as having the default value.
   */
  const resolveWithDefault = <Value>(
    key: string,
    fallback: Value,
    readSetting: (service: ComposeService) => Value | undefined,
    services = group,
  ): Value =>
    requireSameValue(services, key, service => readSetting(service) ?? fallback, reject) ??
    fallback;
  const restart: Unit['restart'] = resolveWithDefault(
    'restart',
    'always',
    getRestartPolicy,
    withoutInitServices(group),
  );
  return {
    replicas: resolveWithDefault('replicas', 1, ({ deploy, scale }) => deploy?.replicas ?? scale),
    restart,
    // A service that runs to completion must not run at the same time as its replacement.
    order:
      resolveExplicit('order', getUpdateOrder) ??
      (restart === 'always' ? 'startFirst' : 'stopFirst'),
    drainMs: resolveExplicit('x-drain', service => service['x-drain']) ?? defaultDrainMs,
    mayOverlap: resolveWithDefault('x-fence', false, service => service['x-fence'] === 'keep'),
  };
}

export const createTooLargeError = (subject: string, maxBytes: number): BadDeployment =>
  new BadDeployment(
    'tooLarge',
    `${subject} is larger than ${maxBytes / 1024} KiB`,
    'Have the service read large data from a file or from the key-value store.',
  );

/** Returns the value shared by all services that set `key`. Rejects conflicting values. */
function requireSameValue<Value>(
  group: ServiceGroup,
  key: string,
  readSetting: (service: ComposeService) => Value | undefined,
  reject: Reject,
): Value | undefined {
  const explicitServices = group.filter(([, service]) => readSetting(service) !== undefined);
  const [first] = explicitServices;
  const value = first && readSetting(first[1]);
  const conflictingService = explicitServices.find(([, service]) => readSetting(service) !== value);
  if (first !== undefined && conflictingService !== undefined) {
    const reason = `has a different "${key}" than ${first[0]}, which is placed with it`;
    reject(
      ['services', conflictingService[0]],
      `${reason}: use the same value, or set x-split: service`,
    );
  }
  return value;
}

const getRestartPolicy = ({ restart, deploy }: ComposeService) => {
  const configuredPolicy = deploy?.restart_policy?.condition ?? restart;
  return configuredPolicy && restartPolicies[configuredPolicy];
};

/** Returns the update order that the service requires, or undefined if either order will do. */
function getUpdateOrder(service: ComposeService): Unit['order'] | undefined {
  const configuredOrder = service.deploy?.update_config?.order;
  if (configuredOrder !== undefined) return updateOrders[configuredOrder];
  return isStateful(service) ? 'stopFirst' : undefined;
}

/** Returns the group's placement constraints without duplicates. */
function mergeConstraints(group: ServiceGroup): readonly Constraint[] {
  const constraints = group.flatMap(([, { deploy }]) => deploy?.placement?.constraints ?? []);
  return [
    ...new Map(constraints.map(constraint => [JSON.stringify(constraint), constraint])).values(),
  ];
}

const isInitService = (group: ServiceGroup, name: string): boolean =>
  group.some(
    ([, service]) => service.depends_on[name]?.condition === 'service_completed_successfully',
  );

/** Excludes init services, which run to completion before their dependents start. */
const withoutInitServices = (group: ServiceGroup): ServiceGroup =>
  group.filter(([name]) => !isInitService(group, name));

/** Computes a start timeout that allows for all health checks running in sequence. */
function computeStartTimeoutMs(group: ServiceGroup): number {
  const healthChecksMs = group.reduce((sum, [, { healthcheck: check }]) => {
    const { start_period: startMs = 0, interval = 0, timeout = 0, retries = 0 } = check ?? {};
    return sum + startMs + retries * (interval + timeout);
  }, 0);
  const hasInitService = withoutInitServices(group).length < group.length;
  return Math.min(
    initServiceTimeoutMs,
    hasInitService ? initServiceTimeoutMs : defaultStartTimeoutMs + healthChecksMs,
  );
}
