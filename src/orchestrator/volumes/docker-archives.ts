import { addAbortSignal, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Container } from 'dockerode';
import { type ContainerEngine, isNotFoundError } from '../drivers/container/container-engine.ts';
import type { VolumeArchives } from './volume-store.ts';

/* Docker's archive API works on containers, so a container that never starts mounts the volume. */

const emptyImage = { repo: 'gossip-raft-empty', tag: '1' };
const emptyImageName = `${emptyImage.repo}:${emptyImage.tag}`;
/** The name of a Podman volume's directory, so that the archives of both engines are alike. */
const mountPoint = '/_data';
const emptyArchiveBytes = 1024;

export const createDockerArchives = (engine: ContainerEngine): VolumeArchives => ({
  copyOptions: undefined,
  async *read(volume, signal) {
    const container = await createHelper(engine, volume);
    try {
      yield* addAbortSignal(signal, (await container.getArchive({ path: mountPoint })) as Readable);
    } finally {
      await removeHelper(engine, volume);
    }
  },
  async write(volume, archive, signal) {
    const container = await createHelper(engine, volume);
    // The client neither notices a failed input nor ends its request.
    const inputFailure = new AbortController();
    const input = Readable.from(archive).on('error', error => inputFailure.abort(error));
    try {
      await container.putArchive(input, {
        path: '/',
        abortSignal: AbortSignal.any([signal, inputFailure.signal]),
      });
    } catch (error) {
      throw inputFailure.signal.reason ?? error;
    } finally {
      await removeHelper(engine, volume);
    }
  },
});

const getHelperName = (volume: string): string => `${volume}.copy`;

/** Removes the volume's helper container, which a crashed agent may have left behind. */
export async function removeHelper({ api }: ContainerEngine, volume: string): Promise<void> {
  try {
    await api.getContainer(getHelperName(volume)).remove({ force: true });
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
  }
}

async function createHelper(engine: ContainerEngine, volume: string): Promise<Container> {
  const { slowApi } = engine;
  await removeHelper(engine, volume);
  try {
    await slowApi.getImage(emptyImageName).inspect();
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
    await text(
      await slowApi.importImage(Readable.from(Buffer.alloc(emptyArchiveBytes)), emptyImage),
    );
  }
  return slowApi.createContainer({
    name: getHelperName(volume),
    Image: emptyImageName,
    Cmd: ['none'],
    HostConfig: {
      NetworkMode: 'none',
      Mounts: [{ Type: 'volume', Source: volume, Target: mountPoint }],
    },
  });
}
