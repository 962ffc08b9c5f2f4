import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve, toNamespacedPath } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { rename, rm } from '../../common/platform/held-files.ts';
import { createPartialPath, createPrivateFolder } from '../../common/platform/private-files.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { type ListedObject, type ObjectStore, StoreError } from './store.ts';

/** Stores objects as files that only their owner can read. */
export class FolderStore implements ObjectStore {
  readonly name: string;

  constructor(path: string) {
    this.name = join(resolve(path), '/');
  }

  async list(prefix: string): Promise<ListedObject[]> {
    let objects: ListedObject[] = [];
    const folder = prefix.slice(0, prefix.indexOf('/') + 1);
    for (const name of (await this.#read(folder, path => readdir(path))) ?? []) {
      const key = folder + name;
      if (!key.startsWith(prefix) || name === '.gitignore') continue;
      const status = await this.#read(key, path => stat(path));
      if (status?.isFile()) objects.push({ key, sizeBytes: status.size });
      // Keys have one folder at most. Only root can read a volume's lost+found.
      else if (status?.isDirectory() && prefix === '' && name !== 'lost+found')
        objects = objects.concat(await this.list(`${key}/`));
    }
    return objects;
  }

  get(key: string): Promise<Buffer | undefined> {
    return this.#read(key, path => readFile(path));
  }

  async put(key: string, bytes: Buffer): Promise<void> {
    const { syncDirectory } = nodeFileSystem.inBackground;
    // On Windows, `mkdir` may return a namespaced path, which the loop compares with this one.
    const path = toNamespacedPath(join(this.name, key));
    const partialPath = createPartialPath(path);
    try {
      const created = await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      // The target may hold other files too, but each key lies in the folder of its cluster.
      createPrivateFolder(dirname(path));
      await writeFile(partialPath, bytes, { mode: 0o600, flush: true });
      await rename(partialPath, path);
      for (
        let child = path;
        child.startsWith(toNamespacedPath(created ?? path));
        child = dirname(child)
      )
        await syncDirectory(dirname(child));
    } catch (error) {
      await rm(partialPath, { force: true }).catch(() => undefined);
      this.#fail('write', key, error);
    }
  }

  remove(key: string): Promise<void> {
    return rm(this.name + key, { force: true }).catch(error => this.#fail('delete', key, error));
  }

  #read<Result>(key: string, read: (path: string) => Promise<Result>): Promise<Result | undefined> {
    return read(this.name + key).catch(error =>
      error.code === 'ENOENT' ? undefined : this.#fail('read', key, error),
    );
  }

  #fail(action: string, key: string, error: unknown): never {
    const { code } = error as NodeJS.ErrnoException;
    const advice = 'check that the target is a folder, its permissions and its free space';
    const detail = error instanceof StartupError ? `: ${error.message}` : ` (${code}); ${advice}`;
    throw new StoreError(`cannot ${action} ${this.name}${key}${detail}`, false, error);
  }
}
