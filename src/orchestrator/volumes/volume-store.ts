import { murmur3 } from '../../common/codec/murmur3.ts';
import type { ClaimRequest } from '../../machines/services/volumes/claims.ts';
import type { Volume, VolumeMove } from '../../machines/services/volumes/volume.ts';
import type { InstanceSpec } from '../spec/driver.ts';

export type ImageVolume = ClaimRequest['imageVolumes'][number];

/** The volumes on this node. Each method acts on the copy with the volume's `generation`. */
export type VolumeStore = {
  /** Returns the mount points that the instance's images declare and nothing is mounted on. */
  listImageVolumes(spec: InstanceSpec, signal: AbortSignal): Promise<readonly ImageVolume[]>;
  /** Creates a volume that has never been used. Rejects if a used one is missing. */
  prepare(volume: Volume): Promise<void>;
  /** Copies `move.transfers[index]` from its source to this node. Rejects unless it is identical. */
  receive(move: VolumeMove, index: number, signal: AbortSignal): Promise<void>;
  /** Deletes a copy, if it exists. */
  remove(volume: Volume): Promise<void>;
};

/** Reads and writes an engine's volumes as tar archives with one top-level directory. */
export type VolumeArchives = {
  /** Driver options for a volume that receives a copy. */
  readonly copyOptions: Record<string, string> | undefined;
  read(volume: string, signal: AbortSignal): AsyncIterable<Buffer>;
  write(volume: string, archive: AsyncIterable<Buffer>, signal: AbortSignal): Promise<void>;
};

/** A volume as it arrives from another node. */
export type Download = {
  readonly archive: AsyncIterable<Buffer>;
  /** Reads the rest of the response, and returns the digest that the source computed. */
  finish(): Promise<string>;
};

/** Returns the name by which a unit specification refers to the volume. */
export function getSpecName({
  kind,
  name,
  owner,
}: Pick<Volume, 'kind' | 'name' | 'owner'>): string {
  return kind === 'image' ? `${owner}-${(murmur3(name)[0] >>> 0).toString(16)}` : name;
}

/** Returns the part of a copy's engine name that distinguishes it within its deployment. */
export const getCopyName = (volume: Volume): string =>
  [
    getSpecName(volume),
    ...(volume.replica === 0 ? [] : [volume.replica]),
    ...(volume.generation === 0 ? [] : [`g${volume.generation}`]),
  ].join('.');
