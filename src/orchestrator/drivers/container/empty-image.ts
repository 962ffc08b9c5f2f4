import { existsSync, realpathSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { MountSettings } from 'dockerode';
import { type ContainerEngine, isNotFoundError } from './container-engine.ts';
import { runCommand } from './run-command.ts';

/* Relays and helpers need no registry: they run the server's own programs, mounted into an empty image. */

export const relayImage = 'localhost/gossip-raft-relay';
const emptyTarArchive = Buffer.alloc(1024);
/** Debian's Node.js loads some built-in modules from here. */
const externalBuiltInsPath = '/usr/share/nodejs';

/** Imports the relay's image, unless the engine has it. */
export async function ensureRelayImage({ api }: ContainerEngine): Promise<void> {
  try {
    await api.getImage(relayImage).inspect();
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
    await text(await api.importImage(Readable.from([emptyTarArchive]), { repo: relayImage }));
  }
}

let libraries: readonly string[] | undefined;

/** Asks a new process, because this one has also loaded add-ons that a relay does not need. */
async function listNodeLibraries(): Promise<readonly string[]> {
  if (libraries !== undefined) return libraries;
  const script = "process.report.getReport().sharedObjects.join('\\n')";
  const stdout = await runCommand([process.execPath, '--print', script]);
  const paths = stdout.split('\n').filter(path => isAbsolute(path));
  libraries = [...new Set(paths.map(path => resolve(path)))];
  return libraries;
}

/** Returns the mounts and variables with which the empty image runs this Node.js. */
export async function describeNodeRuntime() {
  const libraryPaths = await listNodeLibraries();
  const paths = [process.execPath, ...libraryPaths, externalBuiltInsPath].filter(existsSync);
  return {
    Env: [`LD_LIBRARY_PATH=${[...new Set(libraryPaths.map(dirname))].join(':')}`],
    Mounts: paths.map(path => bindReadOnly(path, path)),
  };
}

export const bindReadOnly = (source: string, target: string): MountSettings => ({
  Type: 'bind',
  Source: realpathSync(source),
  Target: target,
  ReadOnly: true,
});
