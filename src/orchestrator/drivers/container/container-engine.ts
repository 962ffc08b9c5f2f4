import { existsSync } from 'node:fs';
import type Docker from 'dockerode';

/** Without a word from the engine; what it streams is asked for again. */
const silenceMaxMs = 30_000;

/** What speaks the API of Docker's engine on this machine. */
export type ContainerEngine = {
  readonly api: Docker;
  readonly socketPath: string;
  readonly version: string;
  /** It leaves a process behind for minutes with each command that is run in a container. */
  readonly isPodman: boolean;
};

/** Where engines listen; one that is named is the only one. */
export function engineSockets(environment: NodeJS.ProcessEnv): readonly string[] {
  const { DOCKER_HOST: named = '', XDG_RUNTIME_DIR: own } = environment;
  // Others are on another machine: the ports and paths of their containers would be, too.
  if (named !== '') return named.startsWith('unix://') ? [named.slice('unix://'.length)] : [];
  const ofUser = own === undefined ? [] : [`${own}/podman/podman.sock`];
  return ['/var/run/docker.sock', '/run/podman/podman.sock', ...ofUser];
}

/** Where any engine may listen, whichever is used. */
export const allSockets = (environment: NodeJS.ProcessEnv): readonly string[] => [
  ...engineSockets(environment),
  ...engineSockets({ ...environment, DOCKER_HOST: '' }),
];

/** The first engine that answers. */
export async function findEngine(sockets: readonly string[]): Promise<ContainerEngine | undefined> {
  const there = sockets.filter(path => existsSync(path));
  if (there.length === 0) return undefined;
  // 25 packages that most servers never need.
  const { default: Api } = await import('dockerode');
  for (const socketPath of there) {
    const api = new Api({ socketPath, timeout: silenceMaxMs });
    try {
      const { Components = [], Version } = await api.version();
      const isPodman = Components.some(({ Name }) => Name.startsWith('Podman'));
      const version = `${isPodman ? 'podman' : 'Docker'} ${Version}`;
      return { api, socketPath, version, isPodman };
    } catch {
      // A socket that its engine has left behind.
    }
  }
  return undefined;
}

const statusOf = (error: unknown): number | undefined =>
  (error as { statusCode?: number }).statusCode;
export const isMissing = (error: unknown): boolean => statusOf(error) === 404;
/** The engine has refused it; else nobody knows what became of it. */
export const isAnswer = (error: unknown): boolean => statusOf(error) !== undefined;

/** What the engine itself says, without the words around it. */
export const engineMessage = (error: unknown): string => {
  const { json, message } = error as Error & { json?: { message?: string } };
  return json?.message ?? message;
};
