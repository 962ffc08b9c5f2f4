import type { FileSystem, LogFile } from './file-system.ts';

const noop = (): undefined => undefined;
const asyncNoop = (): Promise<void> => Promise.resolve();

/**
 * Wraps a file system to discard all writes, so that opening a store for inspection repairs
 * nothing.
 */
export function readOnly(fileSystem: FileSystem): FileSystem {
  const openToRead = async (path: string): Promise<LogFile> => {
    const file = await fileSystem.openToRead(path);
    return {
      write: asyncNoop,
      read: (buffer, offset) => file.read(buffer, offset),
      writeThrough: asyncNoop,
      datasync: asyncNoop,
      truncate: asyncNoop,
      sizeBytes: () => file.sizeBytes(),
      close: () => file.close(),
    };
  };
  return {
    openLogFile: openToRead,
    openToRead,
    list: directory => fileSystem.list(directory),
    readTextIfPresent: path => fileSystem.readTextIfPresent(path),
    syncDirectory: noop,
    writeAndSync: noop,
    rename: noop,
    remove: noop,
    truncate: noop,
    getSize: path => fileSystem.getSize(path),
    makeDirectory: noop,
    getSpace: path => fileSystem.getSpace(path),
    inBackground: {
      syncDirectory: asyncNoop,
      rename: asyncNoop,
      remove: asyncNoop,
      removeDirectory: asyncNoop,
      copy: asyncNoop,
    },
  };
}
