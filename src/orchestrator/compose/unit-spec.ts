import type { z } from 'zod';
import type { ServiceSpec, unitSpecSchema } from '../spec/unit-spec.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import { listNamedVolumes } from './references.ts';
import type { ComposeService } from './service-keys.ts';

/* Converts a group of co-located Compose services into the specification that a driver runs. */

const specConditionByComposeName = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'completed',
} as const;
/** The shell for `CMD-SHELL` health checks. It runs inside the container, never on the host. */
const shellPrefix = ['/bin/sh', '-c'];
const unique = <Value>(values: Iterable<Value>): Value[] => [...new Set(values)];

/**
 * Builds the specification from which a driver runs a group of services. Dependencies on services
 * outside the group are dropped.
 */
export function toUnitSpec(
  group: readonly NamedService[],
  document: ComposeDocument,
): z.input<typeof unitSpecSchema> {
  const services = group.map(([name, service]) => ({
    ...toServiceSpec([name, service], document),
    after: Object.entries(service.depends_on).flatMap(([dependency, { condition }]) =>
      group.some(([member]) => member === dependency)
        ? [{ service: dependency, is: specConditionByComposeName[condition] }]
        : [],
    ),
    networks: resolveNetworks(service, document, group.length),
  }));
  return {
    services,
    volumes: unique(group.flatMap(([, service]) => listNamedVolumes(service))),
    networks: unique(services.flatMap(({ networks }) => networks)),
  };
}

/**
 * Returns a container's networks. A container that lists none but runs with other services joins
 * the default network, so that the services can reach each other.
 */
function resolveNetworks(
  { networks }: ComposeService,
  { ServiceType: type }: ComposeDocument,
  serviceCount: number,
): string[] {
  const names = Object.keys(networks);
  return names.length === 0 && serviceCount > 1 && type !== 'Process' ? ['default'] : names;
}

function toServiceSpec(
  [name, service]: NamedService,
  document: ComposeDocument,
): Omit<z.input<typeof unitSpecSchema>['services'][number], 'after' | 'networks'> {
  const { entrypoint, command = [], volumes, healthcheck, working_dir: workingFolder } = service;
  const isProcess = document.ServiceType === 'Process';
  const tmpfsTargets = volumes.flatMap(({ type, target }) => (type === 'tmpfs' ? [target] : []));
  return {
    ...{ name, image: service.image, labels: service.labels, environment: service.environment },
    ...(isProcess ? { command: [...(entrypoint ?? []), ...command] } : { entrypoint, command }),
    ports: unique([...service.expose, ...service.ports.flatMap(({ target }) => target)]),
    health: toHealthCheck(healthcheck),
    ...{ stopGraceMs: service.stop_grace_period, stopSignal: service.stop_signal },
    ...{ user: service.user, workingFolder },
    ...{ isReadOnly: service.read_only, hasInit: service.init },
    memoryFolders: [...service.tmpfs, ...tmpfsTargets],
    mounts: volumes.flatMap(({ type, source = '', target, read_only: isReadOnly }) =>
      type === 'tmpfs'
        ? []
        : { kind: type === 'bind' ? ('folder' as const) : type, source, target, isReadOnly },
    ),
    files: [
      ...resolveFiles(service.secrets, document.secrets, '/run/secrets/'),
      ...resolveFiles(service.configs, document.configs, '/'),
    ],
    ...getLimits(service),
  };
}

function toHealthCheck(check: ComposeService['healthcheck']): ServiceSpec['health'] {
  const [kind, ...args] = check?.test ?? [];
  if (check === undefined || check.disable || kind === undefined || kind === 'NONE')
    return undefined;
  return {
    command: kind === 'CMD' ? args : [...shellPrefix, ...args],
    ...{ intervalMs: check.interval, timeoutMs: check.timeout, retries: check.retries },
    startMs: check.start_period,
  };
}

const resolveFiles = (
  references: ComposeService['secrets'],
  definitions: ComposeDocument['secrets'],
  folder: string,
) =>
  references.map(({ source, target = source }) => ({
    source: definitions[source]?.file ?? '',
    target: target.startsWith('/') ? target : `${folder}${target}`,
  }));

/** Returns a service's CPU and memory limits, which placement also uses as its reservation. */
export function getLimits({ deploy, cpus, mem_limit: memory }: ComposeService) {
  const limits = deploy?.resources?.limits;
  return { cpuMille: limits?.cpus ?? cpus ?? 0, memoryMib: limits?.memory ?? memory ?? 0 };
}
