import { once } from 'node:events';
import { chmodSync, closeSync, openSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { renameSync, rmSync } from './held-files.ts';

/**
 * Listens on a Unix socket in a directory. It replaces a socket of that name without a gap, and closing
 * the earlier listener does not remove it.
 */
export function listenInFolder(
  server: Server,
  { folder, name, mode }: { readonly folder: string; readonly name: string; readonly mode: number },
): Promise<void> {
  return withShortPath(folder, name, async path => {
    // Node.js removes the path that it has bound when the listener closes.
    const boundPath = `${path}.${process.pid}`;
    rmSync(boundPath, { force: true });
    await once(server.listen(boundPath), 'listening');
    try {
      chmodSync(boundPath, mode);
      renameSync(boundPath, path);
    } catch (error) {
      server.close();
      throw error;
    }
    server.on('error', () => undefined);
  });
}

export function connectInFolder(folder: string, name: string): Promise<Socket> {
  return withShortPath(folder, name, async path => {
    const socket = connect(path).on('error', () => undefined);
    await once(socket, 'connect');
    return socket;
  });
}

/** A socket's path may have only 107 bytes, which a data directory can exceed. */
async function withShortPath<Result>(
  folder: string,
  name: string,
  use: (path: string) => Promise<Result>,
): Promise<Result> {
  const descriptor = openSync(folder, 'r');
  try {
    return await use(`/proc/self/fd/${descriptor}/${name}`);
  } finally {
    closeSync(descriptor);
  }
}
