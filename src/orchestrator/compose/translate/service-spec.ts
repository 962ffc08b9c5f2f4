import { resolve } from 'node:path';
import type { PublishedPort } from '../../../machines/services/unit.ts';
import type { AllowList } from '../../spec/requirements.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';
import { readSourceFile } from '../project/workspace.ts';
import {
  listTmpfsMounts,
  omitUnset,
  type ServiceSpecInput,
  translateContainerSettings,
} from './container-settings.ts';
import { type Dependency, listDependencies } from './dependencies.ts';
import { translatePorts } from './ports.ts';
import { checkProcess } from './processes.ts';
import type { ServiceStorage, StorageTranslator } from './storage.ts';

/** A Compose service, and as much of its specification as does not depend on its unit. */
export type TranslatedService = {
  readonly name: string;
  readonly service: ComposeService;
  readonly spec: ServiceSpecInput & Pick<ServiceStorage, 'mounts'> & ResourceLimits;
  readonly publishes: readonly PublishedPort[];
  readonly dependencies: readonly Dependency[];
};
type ResourceLimits = { readonly cpuMille: number; readonly memoryMib: number };
type NamedService = readonly [name: string, service: ComposeService];

/** The shell for `CMD-SHELL` health checks. It runs inside the container, never on the host. */
const shellPrefix = ['/bin/sh', '-c'];

export function translateService(
  project: Project,
  entry: NamedService,
  { storage, allow }: { storage: StorageTranslator; allow: AllowList | undefined },
): TranslatedService {
  const [name, service] = entry;
  const isProcess = project.driver === 'process';
  const entrypoint = splitCommand(project, entry, 'entrypoint');
  const command = splitCommand(project, entry, 'command') ?? [];
  const ports = translatePorts(project, entry, allow);
  const { mounts, files, inlineFiles } = storage.translate(name, service);
  const limits = service.deploy?.resources?.limits;
  const spec = {
    name,
    image: isProcess ? undefined : service.image,
    labels: readLabels(project, entry),
    environment: readEnvironment(project, entry),
    ...(isProcess ? { command: [...(entrypoint ?? []), ...command] } : { entrypoint, command }),
    ports: ports.tcp,
    health: translateHealthCheck(service),
    stopGraceMs: service.stop_grace_period,
    stopSignal: service.stop_signal ?? 'SIGTERM',
    user: service.user,
    workingFolder: service.working_dir,
    isReadOnly: service.read_only,
    hasInit: service.init,
    memoryFolders: listTmpfsMounts(service).map(({ target }) => target),
    mounts,
    files,
    cpuMille: limits?.cpus ?? service.cpus ?? 0,
    memoryMib: limits?.memory ?? service.mem_limit ?? 0,
    ...omitUnset({ udpPorts: ports.udp, inlineFiles }),
    ...(!isProcess && translateContainerSettings(project, entry)),
    ...(!isProcess && translateImageHealth(service)),
  };
  if (isProcess) checkProcess(project, entry, spec);
  else checkImage(project, entry);
  const dependencies = listDependencies(project, name, service);
  return { name, service, spec, publishes: ports.publishes, dependencies };
}

function checkImage({ report, driver }: Project, [name, { image, build }]: NamedService): void {
  if (image !== undefined && build !== undefined) {
    const problem = `is ignored: the servers use the image ${image}, so push it first ("docker compose build --push")`;
    report.warn(['services', name, 'build'], problem);
  } else if (build !== undefined) {
    const advice = `add "image: REGISTRY/${name}" and run "docker compose build --push ${name}"`;
    report.error(
      ['services', name, 'build'],
      `needs an image, because the servers do not build: ${advice}`,
    );
  } else if (image === undefined && driver !== 'mock')
    report.error(['services', name, 'image'], 'is missing, expected an image');
}

function splitCommand(
  { dialect, report }: Project,
  [name, service]: NamedService,
  key: 'command' | 'entrypoint',
): string[] | undefined {
  const value = service[key];
  // Compose clears the image's entrypoint for `[""]` too.
  if (typeof value !== 'string') return value?.length === 1 && value[0] === '' ? [] : value;
  const path = ['services', name, key];
  const { args, cutAt } = dialect.splitCommand(value) ?? {};
  if (args === undefined)
    report.error(
      path,
      'cannot be split: expected a list, or a string in which every quote is closed',
    );
  if (cutAt !== undefined)
    report.warn(
      path,
      `ends at "${cutAt}", as in Docker Compose; for a shell, write ["sh", "-c", "..."]`,
    );
  return [...(args ?? [value])];
}

type EnvFile = ComposeService['env_file'][number];

function readEnvFiles(
  project: Project,
  path: readonly string[],
  files: readonly EnvFile[],
  fallback: readonly (readonly [string, string])[] = [],
): ReadonlyMap<string, string> {
  if (files.length === 0) return new Map();
  const sources = files.flatMap(({ path: file, required, format }, index) => {
    const position = project.report.locate([...path, index]);
    const { folder } = position.source;
    const request = { path: resolve(folder, file), folder, position, isOptional: !required };
    const source = readSourceFile(request, project);
    return source === undefined ? [] : { source, isRaw: format === 'raw' };
  });
  return project.variables.withDefaults(fallback).readEnvFiles(sources);
}

/** Combines `env_file` and `environment`. In `environment`, a name without a value unsets it. */
export function readEnvironment(
  project: Project,
  [name, service]: NamedService,
): Record<string, string> {
  const own = Object.entries(service.environment);
  const isSet = (entry: [string, string | null]): entry is [string, string] => entry[1] !== null;
  const path = ['services', name, 'env_file'];
  const fromFiles = readEnvFiles(project, path, service.env_file, own.filter(isSet));
  return Object.fromEntries([...new Map([...fromFiles, ...own])].filter(isSet));
}

export function readLabels(
  project: Project,
  [name, service]: NamedService,
): Record<string, string> {
  const files = service.label_file.map(path => ({ path, required: true }));
  const fromFiles = readEnvFiles(project, ['services', name, 'label_file'], files);
  return { ...Object.fromEntries(fromFiles), ...service.labels };
}

/** Returns the timing of a health check. As in Docker, 0 selects the default. */
export const getHealthTiming = (check: ComposeService['healthcheck']) => ({
  intervalMs: check?.interval || 30_000,
  timeoutMs: check?.timeout || 30_000,
  retries: check?.retries || 3,
  startMs: check?.start_period ?? 0,
});

function translateHealthCheck({ healthcheck }: ComposeService): ServiceSpecInput['health'] {
  const [kind = 'NONE', ...args] = healthcheck?.test ?? [];
  if (healthcheck?.disable || kind === 'NONE') return undefined;
  const command = kind === 'CMD' ? args : [...shellPrefix, ...args];
  return { command, ...getHealthTiming(healthcheck) };
}

function translateImageHealth({
  healthcheck: check,
}: ComposeService): Pick<ServiceSpecInput, 'imageHealth'> {
  if (check?.disable || check?.test?.length) return {};
  return {
    imageHealth: omitUnset({
      intervalMs: check?.interval || undefined,
      timeoutMs: check?.timeout || undefined,
      retries: check?.retries || undefined,
      startMs: check?.start_period || undefined,
    }),
  };
}
