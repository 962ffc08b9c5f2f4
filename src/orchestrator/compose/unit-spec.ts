import type { z } from 'zod';
import type { ServiceWork, unitWorkShape } from '../spec/unit-spec.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import { volumesOf } from './references.ts';
import type { WrittenService } from './service-keys.ts';

/* Converts a group of co-located services into the unit spec that drivers run. */

const progress = {
  service_started: 'started',
  service_healthy: 'healthy',
  service_completed_successfully: 'completed',
} as const;
/** This shell runs inside the container, never on the host. */
const shell = ['/bin/sh', '-c'];
const unique = <Value>(values: Iterable<Value>): Value[] => [...new Set(values)];

/** Builds a self-contained unit spec. Dependencies on services outside the group are dropped. */
export function workOf(
  group: readonly NamedService[],
  document: ComposeDocument,
): z.input<typeof unitWorkShape> {
  const services = group.map(([name, service]) => ({
    ...serviceWork([name, service], document),
    after: Object.entries(service.depends_on).flatMap(([other, { condition }]) =>
      group.some(([one]) => one === other) ? [{ service: other, is: progress[condition] }] : [],
    ),
    networks: networksOf(service, document, group.length),
  }));
  return {
    services,
    volumes: unique(group.flatMap(([, service]) => volumesOf(service))),
    networks: unique(services.flatMap(({ networks }) => networks)),
  };
}

/**
 * Puts grouped containers that list no networks on the default one, so they can reach each other.
 */
function networksOf(
  { networks }: WrittenService,
  { ServiceType: type }: ComposeDocument,
  count: number,
): string[] {
  const names = Object.keys(networks);
  return names.length === 0 && count > 1 && type !== 'Process' ? ['default'] : names;
}

function serviceWork(
  [name, service]: NamedService,
  document: ComposeDocument,
): Omit<z.input<typeof unitWorkShape>['services'][number], 'after' | 'networks'> {
  const { entrypoint, command = [], volumes, healthcheck, working_dir: workingFolder } = service;
  const isProcess = document.ServiceType === 'Process';
  const inMemory = volumes.flatMap(({ type, target }) => (type === 'tmpfs' ? [target] : []));
  return {
    ...{ name, image: service.image, labels: service.labels, environment: service.environment },
    ...(isProcess ? { command: [...(entrypoint ?? []), ...command] } : { entrypoint, command }),
    ports: unique([...service.expose, ...service.ports.flatMap(({ target }) => target)]),
    health: healthOf(healthcheck),
    ...{ stopGraceMs: service.stop_grace_period, stopSignal: service.stop_signal },
    ...{ user: service.user, workingFolder },
    ...{ isReadOnly: service.read_only, hasInit: service.init },
    memoryFolders: [...service.tmpfs, ...inMemory],
    mounts: volumes.flatMap(({ type, source = '', target, read_only: isReadOnly }) =>
      type === 'tmpfs'
        ? []
        : { kind: type === 'bind' ? ('folder' as const) : type, source, target, isReadOnly },
    ),
    files: [
      ...filesOf(service.secrets, document.secrets, '/run/secrets/'),
      ...filesOf(service.configs, document.configs, '/'),
    ],
    ...limitsOf(service),
  };
}

function healthOf(check: WrittenService['healthcheck']): ServiceWork['health'] {
  const [kind, ...words] = check?.test ?? [];
  if (check === undefined || check.disable || kind === undefined || kind === 'NONE')
    return undefined;
  return {
    command: kind === 'CMD' ? words : [...shell, ...words],
    ...{ intervalMs: check.interval, timeoutMs: check.timeout, retries: check.retries },
    startMs: check.start_period,
  };
}

const filesOf = (
  used: WrittenService['secrets'],
  known: ComposeDocument['secrets'],
  folder: string,
) =>
  used.map(({ source, target = source }) => ({
    source: known[source]?.file ?? '',
    target: target.startsWith('/') ? target : `${folder}${target}`,
  }));

/** Returns a service's CPU and memory limits, which placement also uses as its reservation. */
export function limitsOf({ deploy, cpus, mem_limit: memory }: WrittenService) {
  const limits = deploy?.resources?.limits;
  return { cpuMille: limits?.cpus ?? cpus ?? 0, memoryMib: limits?.memory ?? memory ?? 0 };
}
