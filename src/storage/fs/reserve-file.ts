import { mebibyte } from '../../common/types.ts';
import { type FileSystem, isOutOfSpace } from './file-system.ts';

/**
 * A file of zeros that holds disk space for writes that must succeed on a full disk. It gives up
 * only as much as each write needs, because the program that filled the disk may take the rest.
 */
export class ReserveFile {
  readonly capacityBytes: number;
  readonly #fileSystem: FileSystem;
  readonly #path: string;

  constructor(fileSystem: FileSystem, path: string, capacityBytes: number) {
    this.#fileSystem = fileSystem;
    this.#path = path;
    this.capacityBytes = capacityBytes;
  }

  get sizeBytes(): number {
    return this.#fileSystem.getSize(this.#path);
  }

  /** Frees up to `bytes`, but keeps `keptBytes`. Returns false if it has nothing to give. */
  release(bytes: number, keptBytes = 0): boolean {
    const { sizeBytes } = this;
    if (sizeBytes <= keptBytes) return false;
    const remainingBytes = Math.floor(Math.max(keptBytes, sizeBytes - bytes));
    try {
      if (remainingBytes > 0) this.#fileSystem.truncate(this.#path, remainingBytes);
      else this.#fileSystem.remove(this.#path);
    } catch (error) {
      // A copy-on-write file system may need space to truncate a file, but not to delete it.
      if (!isOutOfSpace(error)) throw error;
      this.#fileSystem.remove(this.#path);
    }
    return true;
  }

  /** Restores the full size. Returns false if space runs out, for example under a quota. */
  async refill(): Promise<boolean> {
    const temporaryPath = `${this.#path}.new`;
    const { rename, remove } = this.#fileSystem.inBackground;
    try {
      await this.#writeZeros(temporaryPath);
      await rename(temporaryPath, this.#path);
      return true;
    } catch (error) {
      // Delete the partial file, which would only consume the remaining space.
      await remove(temporaryPath).catch(() => undefined);
      if (!isOutOfSpace(error)) throw error;
      return false;
    }
  }

  /** Writes real zeros, because a sparse file would reserve no space. */
  async #writeZeros(path: string): Promise<void> {
    const file = await this.#fileSystem.openLogFile(path);
    try {
      for (let offset = 0; offset < this.capacityBytes; offset += mebibyte) {
        await file.write(Buffer.alloc(Math.min(mebibyte, this.capacityBytes - offset)), offset);
      }
      await file.datasync();
    } finally {
      await file.close();
    }
  }
}
