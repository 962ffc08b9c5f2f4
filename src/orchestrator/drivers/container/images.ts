import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { HealthConfig, ImageInspectInfo } from 'dockerode';
import { nanosecondsPerMs } from '../../../common/units.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { AllowList } from '../../spec/requirements.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { type ContainerEngine, getEngineMessage, isNotFoundError } from './container-engine.ts';
import { findRegistryAuth } from './registry-auth.ts';

/* Pulls images, and reads the settings that they declare. */

export type Image = ImageInspectInfo & {
  readonly Config?: {
    readonly StopSignal?: string;
    readonly Healthcheck?: HealthConfig | undefined;
  };
};
export type ImageContext = {
  readonly imageIds?: InstanceSpec['imageIds'];
  readonly engine: ContainerEngine;
  readonly allow: AllowList;
  readonly signal: AbortSignal;
};

/** The engines' defaults for a `HEALTHCHECK` without options. */
const defaultHealth = { intervalMs: 30_000, timeoutMs: 30_000, retries: 3, startMs: 0 };
const pullsInFlight = new Map<string, Promise<void>>();

/** Returns the service's image, after pulling it if its pull policy says so. */
export async function ensureImage(
  { name: service, image = '', platform, pullPolicy = 'missing' }: ServiceSpec,
  { engine, allow, signal, imageIds }: ImageContext,
): Promise<Image> {
  const pinnedId = imageIds?.get(service);
  if (pinnedId !== undefined) return inspectImage(engine, pinnedId);
  if (pullPolicy !== 'always') {
    const localImage = await findImage(engine, image);
    if (localImage !== undefined && matchesPlatform(localImage, platform)) return localImage;
  }
  if (pullPolicy === 'never' || allow.pull !== true) {
    const name = platform === undefined ? image : `${image} for ${platform}`;
    const reason =
      pullPolicy === 'never'
        ? 'pull_policy is "never"'
        : 'pulling images is disabled: set workloads.allow.pull to true';
    throw new Error(`the image ${name} is not on this server, and ${reason}`);
  }
  await joinPull(engine, { image, platform }, signal);
  return inspectImage(engine, image);
}

/** Fills in the settings that the service leaves to its image. */
export async function applyImageSettings(
  service: ServiceSpec,
  image: Image,
  engine: ContainerEngine,
): Promise<ServiceSpec> {
  const { entrypoint, command, usesImageStopSignal, imageHealth } = service;
  const { StopSignal, Cmd } = image.Config ?? {};
  const health =
    service.health ?? (imageHealth && toHealth(await readHealthcheck(image, engine), imageHealth));
  // Podman 4 ignores an empty entry point, so the command takes its place.
  const program = entrypoint?.length === 0 && {
    entrypoint: command.length > 0 ? command : (Cmd ?? []),
    command: [],
  };
  return {
    ...service,
    ...program,
    health,
    stopSignal: (usesImageStopSignal && StopSignal) || service.stopSignal,
    usesImageStopSignal: false,
  };
}

const inspectImage = ({ api }: ContainerEngine, name: string): Promise<Image> =>
  api.getImage(name).inspect();

/** Returns undefined if the engine has no image of that name or ID. */
export const findImage = (engine: ContainerEngine, name: string): Promise<Image | undefined> =>
  inspectImage(engine, name).catch((error): undefined => {
    if (!isNotFoundError(error)) throw error;
  });

function matchesPlatform({ Os, Architecture }: Image, platform: string | undefined): boolean {
  const aliases: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };
  const [os = Os, architecture = Architecture] = platform?.toLowerCase().split('/') ?? [];
  return os === Os && (aliases[architecture] ?? architecture) === Architecture;
}

/** Podman 4 reports an image's health check only in its own API. */
async function readHealthcheck(
  { Id, Config }: Image,
  { isPodman, getFromPodman }: ContainerEngine,
): Promise<HealthConfig | undefined> {
  if (!isPodman) return Config?.Healthcheck;
  const path = `/images/${Id.replace(/^sha256:/, '')}/json`;
  return ((await getFromPodman(path)) as { Healthcheck?: HealthConfig }).Healthcheck;
}

function toHealth(
  check: HealthConfig | undefined,
  overrides: NonNullable<ServiceSpec['imageHealth']>,
): ServiceSpec['health'] {
  const [kind, ...args] = check?.Test ?? [];
  if (check === undefined || args.length === 0) return undefined;
  // Zero means that the option is not set.
  const toMs = (nanoseconds = 0): number => Math.ceil(nanoseconds / nanosecondsPerMs);
  return {
    command: kind === 'CMD-SHELL' ? ['/bin/sh', '-c', args.join(' ')] : args,
    intervalMs: overrides.intervalMs || toMs(check.Interval) || defaultHealth.intervalMs,
    timeoutMs: overrides.timeoutMs || toMs(check.Timeout) || defaultHealth.timeoutMs,
    retries: overrides.retries || check.Retries || defaultHealth.retries,
    startMs: overrides.startMs || toMs(check.StartPeriod) || defaultHealth.startMs,
  };
}

type PullRequest = { readonly image: string; readonly platform: string | undefined };

/**
 * Waits for a pull that all starts of the image share. The pull continues if `signal` aborts, so
 * an image that takes longer than the start timeout is ready for a later attempt.
 */
async function joinPull(
  engine: ContainerEngine,
  request: PullRequest,
  signal: AbortSignal,
): Promise<void> {
  const key = JSON.stringify([engine.socketPath, request]);
  const pull =
    pullsInFlight.get(key) ?? pullImage(engine, request).finally(() => pullsInFlight.delete(key));
  pullsInFlight.set(key, pull);
  await Promise.race([pull, signal.aborted || once(signal, 'abort')]);
  if (signal.aborted) throw new Error(`stopped while pulling the image ${request.image}`);
}

async function pullImage({ slowApi }: ContainerEngine, { image, platform }: PullRequest) {
  try {
    const authconfig = await findRegistryAuth(image, process.env);
    // Without a tag or digest, the engine would pull every tag.
    const fromImage = /:[^/]*$/.test(image) ? image : `${image}:latest`;
    const input = await slowApi.createImage({
      fromImage,
      ...(platform && { platform }),
      ...(authconfig && { authconfig }),
    });
    // Most failures arrive as a line of the progress stream, after status 200.
    for await (const line of createInterface({ input })) {
      const { error, errorDetail } = JSON.parse(line.trim() || '{}');
      if (error || errorDetail?.message) throw new Error(errorDetail?.message || error);
    }
  } catch (error) {
    const reason = getEngineMessage(error).trim();
    const hint = /unauthorized|denied|authentication|credentials/i.test(reason)
      ? '; check the name, and run "docker login" or "podman login" as the user of the server'
      : '';
    throw new Error(`cannot pull the image ${image}: ${reason}${hint}`);
  }
}
