import type { Container, ContainerCreateOptions } from 'dockerode';
import { isImageAllowed, resolveAllowedPath } from '../../spec/allow-list.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { buildServiceEnvironment } from '../service-environment.ts';
import { type ContainerEngine, isNotFoundError, listAllEngineSockets } from './container-engine.ts';
import {
  buildInstanceLabels,
  buildResourceName,
  buildServiceLabels,
  type ResourceOwner,
} from './container-labels.ts';
import { buildContainerRequest } from './container-request.ts';
import type { UnitResources } from './unit-resources.ts';

/** The images and host paths that containers may use. */
export type ContainerAllowList = {
  readonly images: readonly string[];
  /** Host files and directories that may be mounted. */
  readonly mounts: readonly string[];
  /** Whether the engine may pull missing images. */
  readonly pull: boolean;
};

export type UnitStartContext = {
  /** The cluster, node and agent directory with which the containers are labelled. */
  readonly home: ResourceOwner;
  readonly allow: ContainerAllowList;
  readonly work: InstanceSpec;
  /** The instance's networks and volumes. */
  readonly room: UnitResources;
  /** Number of services in the instance. */
  readonly serviceCount: number;
};
type ContainerStartContext = UnitStartContext & {
  readonly engine: ContainerEngine;
  /** Aborted if the instance is stopped while it is starting. */
  readonly isUnwanted: AbortSignal;
};

export async function startContainer(
  service: ServiceSpec,
  context: ContainerStartContext,
): Promise<Container> {
  const { engine, room: resources, isUnwanted: signal } = context;
  const networks = resources.getNetworks(service);
  const container = await createOrPull(buildCheckedRequest(service, context, engine), context);
  for (const network of networks.slice(1)) {
    const EndpointConfig = { Aliases: [service.name] };
    await engine.api.getNetwork(network).connect({ Container: container.id, EndpointConfig });
  }
  signal.throwIfAborted();
  await container.start();
  return container;
}

/** Builds a container request. Throws if the image or a host path is not allowed. */
export function buildCheckedRequest(
  service: ServiceSpec,
  { home: owner, allow, work: spec, room: resources, serviceCount }: UnitStartContext,
  { socketPath, isPodman }: Pick<ContainerEngine, 'isPodman'> & { readonly socketPath?: string },
): ContainerCreateOptions {
  const { node } = owner;
  const { image, ports } = service;
  if (image === undefined) throw new Error('a container needs an image');
  if (!isImageAllowed(image, allow.images))
    throw new Error(`the image ${image} is not allowed on this server`);
  const engineSocketPaths = [
    ...listAllEngineSockets(process.env),
    ...(socketPath === undefined ? [] : [socketPath]),
  ];
  const resolvePath = (path: string): string =>
    resolveAllowedPath(path, allow.mounts, engineSocketPaths);
  return buildContainerRequest(service, {
    name: buildResourceName(owner, spec.instance, spec.epoch, service.name),
    labels: { ...buildInstanceLabels(owner, spec), ...buildServiceLabels(service, serviceCount) },
    environment: buildServiceEnvironment(spec, service, { node, ports }),
    networks: resources.getNetworks(service),
    resolveMount: ({ kind, source }) =>
      kind === 'volume' ? resources.getVolumeName(source) : resolvePath(source),
    resolvePath,
    hasHealthCommand: isPodman,
  });
}

async function createOrPull(
  request: ContainerCreateOptions,
  { engine: { api }, allow, isUnwanted: signal }: ContainerStartContext,
): Promise<Container> {
  try {
    return await api.createContainer(request);
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
  }
  const { Image: image = '' } = request;
  if (!allow.pull) {
    throw new Error(`the image ${image} is not on this server, and pulling images is disabled`);
  }
  for await (const _ of await api.pull(image)) signal.throwIfAborted();
  return api.createContainer(request);
}
