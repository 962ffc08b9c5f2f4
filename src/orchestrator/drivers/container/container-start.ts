import type { Container, ContainerCreateOptions } from 'dockerode';
import { appendLines } from '../../logs/line-writer.ts';
import { instanceLogPath } from '../../logs/log-files.ts';
import { resolveAllowedPath } from '../../spec/allow-list.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { AllowList } from '../../spec/requirements.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { buildContainerEnvironment } from '../service-environment.ts';
import { type ContainerEngine, isNotFoundError, listAllEngineSockets } from './container-engine.ts';
import { hasOwnNetwork } from './container-isolation.ts';
import {
  buildInstanceLabels,
  buildResourceName,
  buildServiceLabels,
  type ResourceOwner,
} from './container-labels.ts';
import { buildContainerRequest } from './container-request.ts';
import { listInlineMounts, writeInlineFiles } from './inline-files.ts';
import type { UnitResources } from './unit-resources.ts';
import { seedVolumes } from './volume-seeds.ts';

export type ContainerAllowList = AllowList & Required<Pick<AllowList, 'images' | 'mounts'>>;

export type UnitStartContext = {
  /** The cluster, node and agent directory with which the containers are labelled. */
  readonly owner: ResourceOwner;
  readonly allow: ContainerAllowList;
  readonly spec: InstanceSpec;
  /** The instance's networks and volumes. */
  readonly resources: UnitResources;
  /** Number of services in the instance. */
  readonly serviceCount: number;
};
type ContainerStartContext = UnitStartContext & {
  readonly engine: ContainerEngine;
  /** Aborted if the instance is stopped while it is starting. */
  readonly signal: AbortSignal;
};

export async function startContainer(
  service: ServiceSpec,
  context: ContainerStartContext,
): Promise<Container> {
  const { engine, resources, signal } = context;
  const networks = hasOwnNetwork(service) ? resources.getNetworks(service) : [];
  await assertExternalVolumesExist(service, engine);
  writeInlineFiles(context.owner.folder, context.spec, service);
  const container = await createContainer(buildCheckedRequest(service, context, engine), engine);
  const notices = await seedVolumes(container, service);
  if (notices.length > 0)
    appendLines(instanceLogPath(context.owner.folder, context.spec.instance), notices);
  for (const network of networks.slice(1)) {
    const EndpointConfig = { Aliases: resources.getAliases(service, network) };
    await engine.api.getNetwork(network).connect({ Container: container.id, EndpointConfig });
  }
  signal.throwIfAborted();
  await container.start();
  return container;
}

/** Builds a container request. Throws if a host path is not allowed. */
export function buildCheckedRequest(
  service: ServiceSpec,
  { owner, allow, spec, resources, serviceCount }: UnitStartContext,
  { socketPath, isPodman }: Pick<ContainerEngine, 'isPodman'> & { readonly socketPath?: string },
): ContainerCreateOptions {
  if (service.image === undefined) throw new Error('a container needs an image');
  const engineSocketPaths = [
    ...listAllEngineSockets(process.env),
    ...(socketPath === undefined ? [] : [socketPath]),
  ];
  const sockets = allow.engineSocket === true ? [] : engineSocketPaths;
  const resolvePath = (path: string, isReadOnly = true): string =>
    resolveAllowedPath(path, allow.mounts, sockets, isReadOnly ? allow.readOnlyMounts : []);
  const getContainerName = (name: string): string =>
    buildResourceName(owner, spec.instance, spec.epoch, name);
  const request = buildContainerRequest(service, {
    name: getContainerName(service.name),
    labels: { ...buildInstanceLabels(owner, spec), ...buildServiceLabels(service, serviceCount) },
    environment: buildContainerEnvironment(spec, service, owner.node),
    networks: hasOwnNetwork(service) ? resources.getNetworks(service) : [],
    resolveMount: ({ kind, source, isReadOnly }) => {
      if (kind === 'external') return source;
      return kind === 'volume' ? resources.getVolumeName(source) : resolvePath(source, isReadOnly);
    },
    inlineMounts: listInlineMounts(owner.folder, spec, service).map(({ source, file }) => ({
      Type: 'bind',
      Source: source,
      Target: file.target,
      ReadOnly: file.isWritable !== true,
    })),
    resolvePath,
    getContainerName,
    hasHealthCommand: isPodman,
    hasDefaultCapabilities: allow.defaultCapabilities === true,
  });
  request.Image = spec.imageIds?.get(service.name) ?? service.image;
  if (isPodman) assertPlainMountPaths(request);
  return resources.addNetworking(service, request);
}

/** Podman turns a mount into `source=…,dst=…`, so a comma in a path could name another source. */
function assertPlainMountPaths({ HostConfig }: ContainerCreateOptions): void {
  const paths = HostConfig?.Mounts?.flatMap(({ Source, Target }) => [Source, Target]);
  const path = paths?.find(entry => /[,"\r\n]/.test(entry));
  if (path !== undefined)
    throw new Error(
      `Podman cannot mount ${path}: use a path without commas, quotes or line breaks`,
    );
}

/** An engine would create a missing volume, and the service would start without its data. */
async function assertExternalVolumesExist({ mounts }: ServiceSpec, { api }: ContainerEngine) {
  for (const { source } of mounts.filter(({ kind }) => kind === 'external')) {
    try {
      await api.getVolume(source).inspect();
    } catch (error) {
      if (!isNotFoundError(error)) throw error;
      throw new Error(`the external volume ${source} does not exist on this server; create it`);
    }
  }
}

/** Separates the query from the body. Otherwise dockerode also puts the variables into the URL. */
function createContainer(
  { name, platform, ...body }: ContainerCreateOptions,
  { api }: ContainerEngine,
): Promise<Container> {
  const request = { _query: { name, ...(platform && { platform }) }, _body: body };
  return api.createContainer(request as ContainerCreateOptions);
}
