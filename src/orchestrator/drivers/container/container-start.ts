import type { Container, ContainerCreateOptions } from 'dockerode';
import { allowedPath, isImageAllowed } from '../../spec/allow-list.ts';
import type { Work } from '../../spec/driver.ts';
import type { ServiceWork } from '../../spec/unit-spec.ts';
import { environmentFor } from '../service-environment.ts';
import { allSockets, type ContainerEngine, isMissing } from './container-engine.ts';
import { type Home, nameFor, serviceLabels, workLabels } from './container-labels.ts';
import { containerRequest } from './container-request.ts';
import type { UnitRoom } from './unit-resources.ts';

/** The images and host paths that containers may use. */
export type ContainerAllowance = {
  readonly images: readonly string[];
  /** Host files and directories that may be mounted. */
  readonly mounts: readonly string[];
  /** Whether the engine may pull missing images. */
  readonly pull: boolean;
};

export type UnitStart = {
  readonly home: Home;
  readonly allow: ContainerAllowance;
  readonly work: Work;
  readonly room: UnitRoom;
  /** Number of services in the unit. */
  readonly serviceCount: number;
};
type ContainerStart = UnitStart & {
  readonly engine: ContainerEngine;
  readonly isUnwanted: AbortSignal;
};

export async function startContainer(
  service: ServiceWork,
  start: ContainerStart,
): Promise<Container> {
  const { engine, room, isUnwanted } = start;
  const networks = room.networksOf(service);
  const container = await create(requestFor(service, start, engine), start);
  for (const network of networks.slice(1)) {
    const EndpointConfig = { Aliases: [service.name] };
    await engine.api.getNetwork(network).connect({ Container: container.id, EndpointConfig });
  }
  isUnwanted.throwIfAborted();
  await container.start();
  return container;
}

/** Builds a container request. Throws if the image or a host path is not allowed. */
export function requestFor(
  service: ServiceWork,
  { home, allow, work, room, serviceCount }: UnitStart,
  { socketPath, isPodman }: Pick<ContainerEngine, 'isPodman'> & { readonly socketPath?: string },
): ContainerCreateOptions {
  const { node } = home;
  const { image, ports } = service;
  if (image === undefined) throw new Error('a container needs an image');
  if (!isImageAllowed(image, allow.images))
    throw new Error(`the image ${image} is not allowed on this server`);
  const sockets = [...allSockets(process.env), ...(socketPath === undefined ? [] : [socketPath])];
  const pathOf = (path: string): string => allowedPath(path, allow.mounts, sockets);
  return containerRequest(service, {
    name: nameFor(home, work.instance, work.epoch, service.name),
    labels: { ...workLabels(home, work), ...serviceLabels(service, serviceCount) },
    environment: environmentFor(work, service, { node, ports }),
    networks: room.networksOf(service),
    sourceOf: ({ kind, source }) => (kind === 'volume' ? room.volumeNamed(source) : pathOf(source)),
    pathOf,
    hasHealthCommand: isPodman,
  });
}

async function create(
  request: ContainerCreateOptions,
  { engine: { api }, allow, isUnwanted }: ContainerStart,
): Promise<Container> {
  try {
    return await api.createContainer(request);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
  const { Image: image = '' } = request;
  if (!allow.pull) {
    throw new Error(`the image ${image} is not on this server, and pulling images is disabled`);
  }
  for await (const _ of await api.pull(image)) isUnwanted.throwIfAborted();
  return api.createContainer(request);
}
