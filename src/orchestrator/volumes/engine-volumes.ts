import { posix } from 'node:path';
import {
  describeVolume,
  type Volume,
  type VolumeMove,
} from '../../machines/services/volumes/volume.ts';
import {
  type ContainerEngine,
  getEngineMessage,
  isNotFoundError,
} from '../drivers/container/container-engine.ts';
import {
  buildDeploymentLabels,
  buildResourceName,
  type ResourceOwner,
} from '../drivers/container/container-labels.ts';
import { ensureImage } from '../drivers/container/images.ts';
import type { InstanceSpec } from '../spec/driver.ts';
import { type AllowList, assertAllowed } from '../spec/requirements.ts';
import { type ServiceSpec, unitSpecSchema } from '../spec/unit-spec.ts';
import { digestArchive } from './archive-digest.ts';
import { removeEngineVolume } from './engine-copy-store.ts';
import { createHelperRunner } from './helper-container.ts';
import { createHostRunner } from './host-tar.ts';
import { type RunTar, readVolume, writeVolume } from './tar-archives.ts';
import { type Download, getCopyName, type ImageVolume, type VolumeStore } from './volume-store.ts';

export type EngineVolumesOptions = {
  readonly owner: ResourceOwner;
  readonly allow: AllowList;
  /** Returns undefined if containers run through `docker compose`, which has no volume API. */
  readonly getEngine: () => Promise<ContainerEngine | undefined>;
  readonly download: (move: VolumeMove, index: number, signal: AbortSignal) => Promise<Download>;
};

/** The managed volumes in this node's container engine. */
export class EngineVolumes implements VolumeStore {
  readonly #options: EngineVolumesOptions;

  constructor(options: EngineVolumesOptions) {
    this.#options = options;
  }

  async listImageVolumes(
    { content, imageIds }: InstanceSpec,
    signal: AbortSignal,
  ): Promise<readonly ImageVolume[]> {
    const { allow, getEngine } = this.#options;
    const engine = await getEngine();
    if (engine === undefined) return [];
    const spec = unitSpecSchema.parse(JSON.parse(content));
    assertAllowed({ driver: 'docker', spec }, allow);
    const volumesByService = await Promise.all(
      spec.services.map(async service => {
        const { Config } = await ensureImage(service, { engine, allow, signal, imageIds });
        const paths = new Set(Object.keys(Config?.Volumes ?? {}).map(normalizePath));
        for (const path of listMountPoints(service)) paths.delete(normalizePath(path));
        return [...paths].map(path => ({ service: service.name, path }));
      }),
    );
    return volumesByService.flat();
  }

  async prepare(volume: Volume): Promise<void> {
    const engine = await this.#options.getEngine();
    if (engine === undefined) return;
    if (!volume.isUsed) return this.#create(engine, volume, undefined);
    try {
      await engine.api.getVolume(this.#getName(volume)).inspect();
    } catch (error) {
      if (!isNotFoundError(error)) throw error;
      throw new Error(
        `the ${describeVolume(volume)} is missing on ${volume.node}: restore the engine's volume ` +
          `${this.#getName(volume)}, or start over with "service move --empty-volumes"`,
      );
    }
  }

  /** Returns a volume as an archive. Rejects if it is missing or a running container mounts it. */
  async read(volume: Volume, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
    const engine = await this.#requireEngine();
    const name = this.#getName(volume);
    await this.prepare(volume);
    const containers = await engine.api.listContainers({ filters: { volume: [name] } });
    // The helper of an earlier attempt only reads, and the new helper replaces it.
    const user = containers.find(({ Labels }) => Labels['gossip-raft.helper'] !== name);
    if (user !== undefined) throw new Error(`the container ${user.Names[0]} still uses it`);
    return readVolume(this.#createRunner(engine), name, signal);
  }

  async receive(move: VolumeMove, index: number, signal: AbortSignal): Promise<void> {
    const transfer = move.transfers[index];
    if (transfer === undefined) throw new RangeError(`the move has no volume ${index}`);
    const volume = { ...transfer.source, node: move.to, generation: transfer.generation };
    const name = this.#getName(volume);
    const engine = await this.#requireEngine();
    const runTar = this.#createRunner(engine);
    // Without an owner, Podman resets the directory's owner and mode when it is first mounted.
    const options = engine.isPodman && volume.isUsed ? { o: 'uid=0,gid=0' } : undefined;
    const finished = new AbortController();
    const copySignal = AbortSignal.any([signal, finished.signal]);
    try {
      await this.#create(engine, volume, options);
      const download = await this.#options.download(move, index, copySignal);
      await writeVolume(runTar, name, download.archive, copySignal);
      const sourceDigest = await download.finish();
      // Read the copy back, so that the check covers what the engine has stored.
      if ((await digestArchive(readVolume(runTar, name, copySignal))) !== sourceDigest)
        throw new Error(
          'the copy differs from the original in content, owners, modes or extended attributes',
        );
    } catch (error) {
      throw new Error(getEngineMessage(error), { cause: error });
    } finally {
      finished.abort();
    }
  }

  async remove(volume: Volume): Promise<void> {
    const engine = await this.#options.getEngine();
    if (engine !== undefined) await removeEngineVolume(engine, this.#getName(volume));
  }

  async #create(
    { api }: ContainerEngine,
    volume: Volume,
    options: Record<string, string> | undefined,
  ): Promise<void> {
    const Labels = buildDeploymentLabels(this.#options.owner, volume.deployment);
    await api.createVolume({ Name: this.#getName(volume), Labels, DriverOpts: options });
  }

  #createRunner(engine: ContainerEngine): RunTar {
    if (!engine.isPodman) return createHelperRunner(engine, this.#options.owner);
    return createHostRunner(async name => (await engine.api.getVolume(name).inspect()).Mountpoint);
  }

  #getName(volume: Volume): string {
    return buildResourceName(this.#options.owner, volume.deployment, getCopyName(volume));
  }

  async #requireEngine(): Promise<ContainerEngine> {
    const engine = await this.#options.getEngine();
    if (engine !== undefined) return engine;
    throw new Error(`${this.#options.owner.node} has no engine socket, which a copy needs`);
  }
}

const normalizePath = (path: string): string => posix.resolve('/', path);

const listMountPoints = ({ mounts, memoryFolders, files, inlineFiles = [] }: ServiceSpec) => [
  ...[...mounts, ...files, ...inlineFiles].map(({ target }) => target),
  ...memoryFolders,
];
