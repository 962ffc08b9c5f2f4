import { existsSync } from 'node:fs';
import type Docker from 'dockerode';

/** Socket idle timeout for engine requests. Log streams that time out are reopened. */
const idleTimeoutMs = 30_000;

/** A local container engine that implements the Docker Engine API. */
export type ContainerEngine = {
  readonly api: Docker;
  readonly socketPath: string;
  readonly version: string;
  /**
   * Podman needs special handling: each exec in a container leaves a process behind for minutes.
   */
  readonly isPodman: boolean;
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

/** Returns the first engine that responds. */
export async function findEngine(sockets: readonly string[]): Promise<ContainerEngine | undefined> {
  const existingSockets = sockets.filter(path => existsSync(path));
  if (existingSockets.length === 0) return undefined;
  // Load dockerode lazily: it pulls in 25 packages that most servers never need.
  const { default: DockerClient } = await import('dockerode');
  for (const socketPath of existingSockets) {
    const api = new DockerClient({ socketPath, timeout: idleTimeoutMs });
    try {
      const { Components = [], Version } = await api.version();
      const isPodman = Components.some(({ Name }) => Name.startsWith('Podman'));
      const version = `${isPodman ? 'podman' : 'Docker'} ${Version}`;
      return { api, socketPath, version, isPodman };
    } catch {
      // The socket is stale; try the next one.
    }
  }
  return undefined;
}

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
