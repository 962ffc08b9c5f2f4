import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { type ImagePin, imageDigestMaxBytes } from '../../../machines/services/images/pin.ts';
import type { Driver, InstanceSpec } from '../../spec/driver.ts';
import { type AllowList, assertAllowed } from '../../spec/requirements.ts';
import { type ServiceSpec, unitSpecSchema } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import { ensureImage, findImage, type Image, type ImageContext } from './images.ts';

type PinOptions = {
  readonly allow: AllowList;
  /** Returns undefined if containers run through `docker compose`, which pins nothing. */
  readonly getEngine: () => Promise<ContainerEngine | undefined>;
  readonly backend: {
    /** Reflects every earlier `submit`. `ids` is empty for an image that is not pinned. */
    listImages(deployment: string): Promise<readonly ImagePin[]>;
    submit(operation: Operation): Promise<unknown>;
  };
};

const retryDelayMs = 500;

/** Wraps the container driver so that every instance of a version runs the images of the first. */
export const withPinnedImages = (driver: Driver, options: PinOptions): Driver => ({
  checkAvailability: () => driver.checkAvailability(),
  version: () => driver.version(),
  listRunning: () => driver.listRunning(),
  start: async (spec, signal) => driver.start(await pinImages(spec, options, signal), signal),
});

async function pinImages(
  spec: InstanceSpec,
  { allow, getEngine, backend }: PinOptions,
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
        const pin = pins?.find(
          entry => entry.version === version && entry.service === service.name,
        );
        return resolveImage(service, pin?.ids.length ? pin : undefined, { engine, allow, signal });
      }),
    );
  };
  let images = await resolve();
  // Another agent may record its image first. The second round then adds this engine's ID for that one.
  for (let round = 0; round < 2 && images.some(({ isRecorded }) => !isRecorded); round += 1) {
    const operation = { op: 'services.pinImages', deployment, version, images } as const;
    if ((await retry(() => backend.submit(operation), signal)) === undefined) break;
    images = await resolve();
  }
  return { ...spec, imageIds: new Map(images.map(({ service, id }) => [service, id])) };
}

async function resolveImage(
  service: ServiceSpec,
  pin: ImagePin | undefined,
  context: ImageContext,
) {
  const image = await (pin
    ? findPinnedImage(service, pin, context)
    : ensureImage(service, context));
  return {
    service: service.name,
    id: image.Id,
    digest: findDigest(image, service.image ?? ''),
    isAlternative: pin !== undefined,
    isRecorded: pin?.ids.includes(image.Id) === true,
  };
}

async function findPinnedImage(
  service: ServiceSpec,
  { ids, digest, pinnedAtMs }: ImagePin,
  context: ImageContext,
): Promise<Image> {
  const { image: name = '', pullPolicy } = service;
  const tagged = await findImage(context.engine, name);
  if (tagged !== undefined && ids.includes(tagged.Id)) return tagged;
  for (const id of ids) {
    const image = await findImage(context.engine, id);
    if (image !== undefined) return image;
  }
  let pullProblem = '';
  try {
    const policy = pullPolicy === 'never' ? 'never' : 'missing';
    if (digest !== undefined)
      return await ensureImage({ ...service, image: digest, pullPolicy: policy }, context);
  } catch (error) {
    context.signal.throwIfAborted();
    pullProblem = `\n${(error as Error).message}`;
  }
  // An image that was built on each server has another ID on each. Its tag is older than the release.
  if (tagged !== undefined && getTaggedAtMs(tagged) <= pinnedAtMs) return tagged;
  const found = tagged === undefined ? 'is not on this server' : 'has since changed on this server';
  throw new Error(
    `the image ${name} of this release (${ids[0]}) ${found}: load that image here, or run ` +
      `"service restart --update-images" to use the current one${pullProblem}`,
  );
}

/** Podman does not record when a tag was set. */
function getTaggedAtMs({ Created, Metadata }: Image & { Metadata?: { LastTagTime?: string } }) {
  return Math.max(Date.parse(Created) || 0, Date.parse(Metadata?.LastTagTime ?? '') || 0);
}

/** Returns the image's digest in the repository of `name`. Another repository may not be allowed. */
function findDigest({ RepoDigests }: Image, name: string): string | undefined {
  const repository = name.replace(/@.*$/, '').replace(/:[^/]*$/, '');
  const reference = RepoDigests?.find(entry => `/${entry}`.includes(`/${repository}@`));
  const digest = reference && `${repository}${reference.slice(reference.indexOf('@'))}`;
  return digest && Buffer.byteLength(digest) <= imageDigestMaxBytes ? digest : undefined;
}

/** Repeats a request while there is no leader. Returns undefined below the feature level of pins. */
async function retry<Result>(
  send: () => Promise<Result>,
  signal: AbortSignal,
): Promise<Result | undefined> {
  for (;;) {
    signal.throwIfAborted();
    try {
      return await send();
    } catch (error) {
      if (error instanceof ClusterError && ['level', 'notUnderstood'].includes(error.code))
        return undefined;
      await wait(retryDelayMs);
    }
  }
}
