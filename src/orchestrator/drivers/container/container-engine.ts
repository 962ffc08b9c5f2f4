import { accessSync, constants, existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import type Docker from 'dockerode';
import { quoteForShell } from '../../../common/shell-quote.ts';

/** Socket idle timeout for engine requests. Log streams that time out are reopened. */
const idleTimeoutMs = 30_000;
/** Idle timeout for pulls and health checks. An engine sends nothing while it unpacks a large layer. */
const slowIdleTimeoutMs = 30 * 60 * 1000;
/** The API version to use if the engine supports it. */
const preferredApiVersion = '1.44';
const podmanApiVersion = 'v4.0.0';

/** A local container engine that implements the Docker Engine API. */
export type ContainerEngine = {
  readonly api: Docker;
  /** The same API, for requests that may be silent for minutes. */
  readonly slowApi: Docker;
  readonly socketPath: string;
  readonly version: string;
  /**
   * Podman needs special handling: each exec in a container leaves a process behind for minutes.
   */
  readonly isPodman: boolean;
  /** Sends a GET request to Podman's own API. */
  readonly getFromPodman: (path: string) => Promise<unknown>;
};

/** Returns the socket paths to try. DOCKER_HOST, if set, replaces the defaults. */
export function listEngineSockets(environment: NodeJS.ProcessEnv): readonly string[] {
  const { DOCKER_HOST: dockerHost = '', XDG_RUNTIME_DIR: runtimeDir } = environment;
  // Only Unix sockets are supported: a remote engine's ports and paths are on another machine.
  if (dockerHost !== '')
    return dockerHost.startsWith('unix://') ? [dockerHost.slice('unix://'.length)] : [];
  const userSockets = runtimeDir === undefined ? [] : [`${runtimeDir}/podman/podman.sock`];
  return ['/var/run/docker.sock', '/run/podman/podman.sock', ...userSockets];
}

/** Returns every path where an engine might listen, including those not in use. */
export const listAllEngineSockets = (environment: NodeJS.ProcessEnv): readonly string[] => [
  ...listEngineSockets(environment),
  ...listEngineSockets({ ...environment, DOCKER_HOST: '' }),
];

/** Says how to get access, if one of the sockets exists but this user may not open it. */
export function describeDeniedSocket(sockets: readonly string[]): string | undefined {
  const path = sockets.find(isDenied);
  if (path === undefined) return undefined;
  const user = getUserName();
  const remedy = path.endsWith('docker.sock')
    ? `run "usermod -aG docker ${quoteForShell(user)}"`
    : `give ${user} write access to it`;
  // `node list` shows only the first 100 bytes.
  return `access to ${path} is denied: ${remedy} and restart the server. That lets ${user} act as root`;
}

function isDenied(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function getUserName(): string {
  try {
    return userInfo().username;
  } catch {
    return 'USER';
  }
}

/** Returns the first engine that responds. */
export async function findEngine(sockets: readonly string[]): Promise<ContainerEngine | undefined> {
  const existingSockets = sockets.filter(path => existsSync(path));
  if (existingSockets.length === 0) return undefined;
  // Load dockerode lazily: it pulls in 25 packages that most servers never need.
  const { default: DockerClient } = await import('dockerode');
  for (const socketPath of existingSockets) {
    const connect = (version: string | undefined, timeout = idleTimeoutMs): Docker =>
      new DockerClient({ socketPath, timeout, version });
    try {
      const { Components = [], Version, ...range } = await connect(undefined).version();
      const isPodman = Components.some(({ Name }) => Name.startsWith('Podman'));
      const apiVersion = `v${negotiateApiVersion(range)}`;
      return {
        socketPath,
        isPodman,
        version: `${isPodman ? 'podman' : 'Docker'} ${Version}`,
        api: connect(apiVersion),
        slowApi: connect(apiVersion, slowIdleTimeoutMs),
        getFromPodman: path => get(connect(podmanApiVersion, slowIdleTimeoutMs), `/libpod${path}`),
      };
    } catch {
      // The socket is stale; try the next one.
    }
  }
  return undefined;
}

/** Returns the version in the engine's range that is closest to the preferred one. */
export function negotiateApiVersion({
  ApiVersion: newest = preferredApiVersion,
  MinAPIVersion: oldest = newest,
}: {
  readonly ApiVersion?: string;
  readonly MinAPIVersion?: string;
}): string {
  const compare = (version: string): number =>
    version.localeCompare(preferredApiVersion, 'en', { numeric: true });
  if (compare(newest) < 0) return newest;
  return compare(oldest) > 0 ? oldest : preferredApiVersion;
}

const get = ({ modem }: Docker, path: string): Promise<unknown> =>
  new Promise((resolve, reject) => {
    modem.dial({ path, method: 'GET', statusCodes: { 200: true } }, (error, response) =>
      error === null ? resolve(response) : reject(error),
    );
  });

const getStatusCode = (error: unknown): number | undefined =>
  (error as { statusCode?: number }).statusCode;
export const isNotFoundError = (error: unknown): boolean => getStatusCode(error) === 404;
/** Returns true if the engine responded with an error. Otherwise the outcome is unknown. */
export const isErrorResponse = (error: unknown): boolean => getStatusCode(error) !== undefined;

/** Returns the engine's own error message, without dockerode's prefix. */
export const getEngineMessage = (error: unknown): string => {
  const { json, message } = error as Error & { json?: { message?: string } };
  return json?.message ?? message;
};
