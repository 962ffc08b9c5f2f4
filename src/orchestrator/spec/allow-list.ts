import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { parseImageName } from './image-name.ts';

/* Allow-list checks for commands, images and host paths. Anything not listed is denied. */

/** Matches a program against an allow-list entry, by full path or by bare name. */
export const matchesCommand = (program: string, allowedEntry: string): boolean =>
  allowedEntry === program || (!program.includes('/') && basename(allowedEntry) === program);

/** Matches an image against the allow list. An entry without a tag allows every tag. */
export function isImageAllowed(image: string, allowedImages: readonly string[]): boolean {
  const { repository, suffix } = parseImageName(image);
  return allowedImages
    .map(parseImageName)
    .some(
      entry => entry.repository === repository && ['', suffix || ':latest'].includes(entry.suffix),
    );
}

/** Whether the exact path is on the allow list. A listed directory does not allow its contents. */
export const isPathListed = (path: string, allowedPaths: readonly string[]): boolean =>
  allowedPaths.some(entry => resolve(entry) === resolve(path));

/** Checks lexically whether the path is the given directory or inside it. */
const isWithin = (path: string, folder: string): boolean => {
  const relativePath = relative(folder, path);
  return relativePath === '' || !(relativePath === '..' || relativePath.startsWith('../'));
};

/**
 * Returns the real path of an allowed mount, or throws. Paths inside an allowed directory are
 * denied: a service with write access could swap one for a symlink to `/` after this check and
 * before the engine mounts it (CVE-2017-1002101).
 *
 * @param sockets container engine sockets, which would give a service control of the host.
 * @param readOnlyPaths further allowed paths, whose contents no service can change.
 */
export function resolveAllowedPath(
  path: string,
  allowedPaths: readonly string[],
  sockets: readonly string[],
  readOnlyPaths: readonly string[] = [],
): string {
  const pathError = (reason: string): Error => new Error(`the path ${path} ${reason}`);
  if (!isPathListed(path, [...allowedPaths, ...readOnlyPaths]))
    throw pathError('is not allowed on this server');
  const normalizedPath = resolve(path);
  if (resolveExisting([normalizedPath]).length === 0)
    throw pathError('does not exist on this server');
  const traversedPaths = tracePath(normalizedPath);
  const enclosingAllowedDir = resolveExisting(allowedPaths).find(folder =>
    traversedPaths.some(
      componentPath => componentPath !== folder && isWithin(componentPath, folder),
    ),
  );
  if (enclosingAllowedDir !== undefined)
    throw pathError(`is inside ${enclosingAllowedDir}, which services may change`);
  const [realPath] = traversedPaths;
  if (resolveExisting(sockets).some(socket => isWithin(socket, realPath))) {
    throw pathError(
      'leads to the socket of a container engine, which needs workloads.allow.engineSocket',
    );
  }
  return realPath;
}

/** Resolves a path, and also returns every directory and symlink traversed on the way. */
function tracePath(path: string): readonly [end: string, ...before: string[]] {
  const folder = dirname(path);
  if (folder === path) return [path];
  const parents = tracePath(folder);
  const componentPath = join(parents[0], basename(path));
  if (!lstatSync(componentPath).isSymbolicLink()) return [componentPath, ...parents];
  return [
    ...tracePath(resolve(parents[0], readlinkSync(componentPath))),
    componentPath,
    ...parents,
  ];
}

/** Returns the real paths, skipping those that do not exist. */
const resolveExisting = (paths: readonly string[]): string[] =>
  paths.flatMap(path => {
    try {
      return realpathSync(path);
    } catch {
      return [];
    }
  });
