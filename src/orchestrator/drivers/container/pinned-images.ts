import { setTimeout as wait } from 'node:timers/promises';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { type ImagePin, imageIdsMax } from '../../../machines/services/images/pin.ts';
import { isImageAllowed } from '../../spec/allow-list.ts';
import type { Driver, InstanceSpec } from '../../spec/driver.ts';
import { type AllowList, assertAllowed } from '../../spec/requirements.ts';
import { type ServiceSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import type { ResourceOwner } from './container-labels.ts';
import { getTaggedAtMs, holdImage, listHolds } from './image-holds.ts';
import { contentIdPrefix, findDigest, listImageIds } from './image-identity.ts';
import { ensureImage, findImage, type Image, type ImageContext } from './images.ts';

export type PinOptions = {
  readonly owner: ResourceOwner;
  readonly allow: AllowList;
  /** Returns undefined if containers run through `docker compose`, which pins nothing. */
  readonly getEngine: () => Promise<ContainerEngine | undefined>;
  readonly backend: {
    /** Reflects every earlier `submit`. `ids` is empty for an image that is not pinned. */
    listImages(deployment: string): Promise<readonly ImagePin[]>;
    submit(operation: Operation): Promise<unknown>;
  };
};

export type DeployedImage = ImagePin & { readonly deployment: string; readonly name: string };

const retryDelayMs = 500;
/** One round for the pin, which another agent may win, and one for each of the image's IDs. */
const roundsMax = 3;

/** Wraps the container driver so that every instance of a version runs the images of the first. */
export const withPinnedImages = (driver: Driver, options: PinOptions): Driver => ({
  checkAvailability: () => driver.checkAvailability(),
  version: () => driver.version(),
  listRunning: () => driver.listRunning(),
  start: async (spec, signal) => driver.start(await pinImages(spec, options, signal), signal),
});

async function pinImages(
  spec: InstanceSpec,
  { owner, allow, getEngine, backend }: PinOptions,
  signal: AbortSignal,
): Promise<InstanceSpec> {
  const { deployment, version } = spec;
  const engine = await getEngine();
  if (engine === undefined || version === undefined) return spec;
  const unit = unitSpecSchema.parse(JSON.parse(spec.content));
  assertAllowed({ driver: 'docker', spec: unit }, allow);
  const resolve = async () => {
    const pins = await retry(() => backend.listImages(deployment), signal);
    return Promise.all(
      unit.services.map(service => {
        const pin = pins.find(entry => entry.version === version && entry.service === service.name);
        return resolveImage(service, pin?.ids.length ? pin : undefined, { engine, allow, signal });
      }),
    );
  };
  let images = await resolve();
  for (let round = 0; round < roundsMax; round += 1) {
    const reports = images.flatMap(({ unrecorded }) => unrecorded.slice(0, 1));
    if (reports.length === 0) break;
    const operation = { op: 'services.pinImages', deployment, version, images: reports } as const;
    await retry(() => backend.submit(operation), signal);
    images = await resolve();
  }
  // The instance can run without the hold, and `reconcileHolds` tries again.
  for (const { image } of images) await holdImage(engine, owner, image).catch(() => undefined);
  return { ...spec, imageIds: new Map(images.map(({ service, image }) => [service, image.Id])) };
}

/**
 * Holds the local image of every pin, also of services that run elsewhere and may move here, and
 * releases all others. `listDeployed` must not return a stale state.
 */
export async function reconcileHolds(
  { owner, allow, getEngine, backend }: PinOptions,
  listDeployed: () => Promise<readonly DeployedImage[]>,
): Promise<void> {
  const engine = await getEngine();
  if (engine === undefined) return;
  // A start pins before it holds, so the pins that are read next cover all of these holds.
  const holds = await listHolds(engine, owner);
  const neededIds = new Set<string>();
  for (const pin of await listDeployed()) {
    const { deployment, version, name } = pin;
    if (pin.ids.length === 0) continue;
    const exact = await findExactImage(engine, name, pin);
    const image = exact ?? (await findOwnBuild(engine, name, pin));
    if (image === undefined) continue;
    neededIds.add(image.Id);
    if (!isImageAllowed(name, allow.images ?? [])) continue;
    await holdImage(engine, owner, image);
    // Once its tag has moved, the image is found only by this engine's ID.
    const images = exact === undefined ? [] : listUnrecorded(exact, pin);
    if (images.length > 0)
      await backend.submit({ op: 'services.pinImages', deployment, version, images });
  }
  for (const { tag } of holds.filter(({ id }) => !neededIds.has(id))) {
    // The engine refuses to remove the last tag of an image that a container still uses.
    await engine.api
      .getImage(tag)
      .remove()
      .catch(() => undefined);
  }
}

async function resolveImage(
  service: ServiceSpec,
  pin: ImagePin | undefined,
  context: ImageContext,
) {
  const image = await (pin
    ? findPinnedImage(service, pin, context)
    : ensureImage(service, context));
  const digest = findDigest(image, service.image ?? '');
  const first = { service: service.name, id: image.Id, digest, isAlternative: false };
  return { service: service.name, image, unrecorded: pin ? listUnrecorded(image, pin) : [first] };
}

const listUnrecorded = (image: Image, { service, ids }: ImagePin) =>
  listImageIds(image)
    .filter(id => !ids.includes(id) && ids.length < imageIdsMax)
    .map(id => ({ service, id, digest: undefined, isAlternative: true }));

async function findExactImage(engine: ContainerEngine, name: string, { ids }: ImagePin) {
  const tagged = await findImage(engine, name);
  if (tagged !== undefined && listImageIds(tagged).some(id => ids.includes(id))) return tagged;
  for (const id of ids.filter(entry => !entry.startsWith(contentIdPrefix))) {
    const image = await findImage(engine, id);
    if (image !== undefined) return image;
  }
  return undefined;
}

/** An image that was built on each server has another ID on each. Its tag is older than the release. */
async function findOwnBuild(engine: ContainerEngine, name: string, { pinnedAtMs }: ImagePin) {
  const tagged = await findImage(engine, name);
  return tagged !== undefined && getTaggedAtMs(tagged) <= pinnedAtMs ? tagged : undefined;
}

async function findPinnedImage(
  service: ServiceSpec,
  pin: ImagePin,
  context: ImageContext,
): Promise<Image> {
  const { image: name = '', pullPolicy } = service;
  const { ids, digest } = pin;
  const exact = await findExactImage(context.engine, name, pin);
  if (exact !== undefined) return exact;
  let pullProblem = '';
  try {
    const policy = pullPolicy === 'never' ? 'never' : 'missing';
    if (digest !== undefined)
      return await ensureImage({ ...service, image: digest, pullPolicy: policy }, context);
  } catch (error) {
    context.signal.throwIfAborted();
    pullProblem = `\n${(error as Error).message}`;
  }
  const ownBuild = await findOwnBuild(context.engine, name, pin);
  if (ownBuild !== undefined) return ownBuild;
  const tagged = await findImage(context.engine, name);
  const found = tagged === undefined ? 'is not on this server' : 'has since changed on this server';
  throw new Error(
    `the image ${name} of this release (${ids[0]}) ${found}: load that image here, or run ` +
      `"service restart --update-images" to use the current one${pullProblem}`,
  );
}

/** Repeats a request while there is no leader. */
async function retry<Result>(send: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
  for (;;) {
    signal.throwIfAborted();
    try {
      return await send();
    } catch {
      await wait(retryDelayMs);
    }
  }
}
