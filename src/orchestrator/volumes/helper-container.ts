import { dirname } from 'node:path';
import { type Duplex, PassThrough } from 'node:stream';
import type { ContainerCreateOptions } from 'dockerode';
import {
  type ContainerEngine,
  getEngineMessage,
  isNotFoundError,
} from '../drivers/container/container-engine.ts';
import { buildResourceName, type ResourceOwner } from '../drivers/container/container-labels.ts';
import { bindReadOnly, ensureRelayImage, relayImage } from '../drivers/container/empty-image.ts';
import { runCommand } from '../drivers/container/run-command.ts';
import { frameTypes, readFrames } from '../exec/frames.ts';
import { errorOutputMaxLength, type RunTar, toTarError } from './tar-archives.ts';

/*
 * Docker's archive API drops extended attributes and fills holes, and only root can open a volume's
 * directory. So a helper container runs the server's own GNU tar, mounted into an empty image.
 */

/** The name of a Podman volume's directory, so that the archives of both engines are alike. */
const volumeDirectory = '_data';
const helperSuffix = '.copy';

/** The names of the helpers that this process is using. */
const activeHelpers = new Set<string>();

/** Removes the helper containers that an earlier agent has left. Each blocks a volume's deletion. */
export async function removeStaleHelpers(
  engine: ContainerEngine,
  owner: ResourceOwner,
): Promise<void> {
  // The helpers of 0.4.0 have no labels, so match the name.
  const suffix = `.${buildResourceName(owner)}${helperSuffix}`;
  const containers = await engine.api.listContainers({ all: true, filters: { name: [suffix] } });
  const staleContainers = containers.filter(
    ({ Names: [name = ''] }) => name.endsWith(suffix) && !activeHelpers.has(name.slice(1)),
  );
  await Promise.all(staleContainers.map(({ Id }) => removeContainer(engine, Id)));
}

export const createHelperRunner =
  (engine: ContainerEngine, owner: ResourceOwner): RunTar =>
  async (volume, flags, signal) => {
    const name = `${volume}${helperSuffix}`;
    let socket: Duplex | undefined;
    const disconnect = (): void => void socket?.destroy(signal.reason);
    const close = async (): Promise<void> => {
      signal.removeEventListener('abort', disconnect);
      socket?.destroy();
      // If the engine fails here, the helper counts as stale and is removed later.
      await removeContainer(engine, name).catch(() => undefined);
      activeHelpers.delete(name);
    };
    activeHelpers.add(name);
    try {
      await removeContainer(engine, name);
      await ensureRelayImage(engine);
      const request = await buildHelperRequest(owner, volume, flags);
      const container = await engine.slowApi.createContainer({ ...request, name });
      const streams = { hijack: true, stream: true, stdin: true, stdout: true, stderr: true };
      socket = (await container.attach(streams)) as Duplex;
      // `readOutput` reports the error.
      socket.on('error', () => undefined);
      signal.addEventListener('abort', disconnect);
      signal.throwIfAborted();
      const frames = socket.pipe(new PassThrough());
      socket.on('close', () => frames.end());
      await container.start();
      const getExitCode = async (): Promise<number> => {
        signal.throwIfAborted();
        return (await container.wait({ abortSignal: signal })).StatusCode;
      };
      return { input: socket, output: readOutput(frames, getExitCode), close };
    } catch (cause) {
      await close();
      const reason = getEngineMessage(cause);
      throw new Error(`${owner.node} cannot run its GNU tar in a container: ${reason}`, { cause });
    }
  };

/** Yields the container's standard output. Rejects with its error output unless it succeeds. */
async function* readOutput(
  frames: AsyncIterable<Buffer>,
  getExitCode: () => Promise<number>,
): AsyncGenerator<Buffer> {
  let errorOutput = '';
  for await (const { type, payload } of readFrames(frames)) {
    if (type === frameTypes.stdout) yield payload;
    else errorOutput = `${errorOutput}${payload}`.slice(0, errorOutputMaxLength);
  }
  const exitCode = await getExitCode();
  if (exitCode !== 0) throw toTarError(errorOutput, exitCode);
}

async function buildHelperRequest(
  { cluster, node }: ResourceOwner,
  volume: string,
  flags: readonly string[],
): Promise<ContainerCreateOptions> {
  const [program = '', ...libraries] = await listTarFiles();
  const volumeMount = { Type: 'volume', Source: volume, Target: `/${volumeDirectory}` } as const;
  return {
    Image: relayImage,
    // Without the label for the agent's directory, the driver does not take it for an instance.
    Labels: {
      'gossip-raft.cluster': cluster,
      'gossip-raft.node': node,
      'gossip-raft.helper': volume,
    },
    Entrypoint: [program, ...flags, '--directory=/', volumeDirectory],
    Env: [`LD_LIBRARY_PATH=${[...new Set(libraries.map(dirname))].join(':')}`],
    OpenStdin: true,
    StdinOnce: true,
    AttachStdin: true,
    HostConfig: {
      NetworkMode: 'none',
      Mounts: [...[program, ...libraries].map(path => bindReadOnly(path, path)), volumeMount],
      ReadonlyRootfs: true,
      // Without it, `trusted.*` attributes are invisible, and a copy would drop them unnoticed.
      CapAdd: ['SYS_ADMIN'],
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      // The engine would also write the archive to the container's log.
      LogConfig: { Type: 'none', Config: {} },
    },
  };
}

/** Returns the path of `tar`, followed by those of its shared libraries. */
async function listTarFiles(): Promise<readonly string[]> {
  const script = 'tar=$(command -v tar) && echo "$tar" && { ldd "$tar" || true; }';
  const stdout = await runCommand(['sh', '-c', script]).catch(cause => {
    throw new Error('tar is not installed', { cause });
  });
  return [...new Set(stdout.match(/(?<=^|\s)\/\S+/g))];
}

async function removeContainer({ api }: ContainerEngine, id: string): Promise<void> {
  try {
    await api.getContainer(id).remove({ force: true });
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
  }
}
