import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';

/* Allow-list checks for commands, images and host paths. Anything not listed is denied. */

/** Matches a program against an allow-list entry, by full path or by bare name. */
export const matchesCommand = (program: string, allowed: string): boolean =>
  allowed === program || (!program.includes('/') && basename(allowed) === program);

/** Matches an image against the allow list. An entry without a tag allows every tag. */
export function isImageAllowed(image: string, allowed: readonly string[]): boolean {
  const normalized = withoutRegistry(image);
  const [repository = ''] = normalized.split('@');
  const untagged = repository.replace(/:[^/:]*$/, '');
  return allowed.map(withoutRegistry).some(entry => entry === normalized || entry === untagged);
}

/** Engines treat `nginx` and `docker.io/library/nginx` as the same image. */
const withoutRegistry = (image: string): string => image.replace(/^docker\.io\/(library\/)?/, '');

/** Whether the exact path is on the allow list. A listed directory does not allow its contents. */
export const isPathListed = (path: string, allowed: readonly string[]): boolean =>
  allowed.some(entry => resolve(entry) === resolve(path));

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
 */
export function resolveAllowedPath(
  path: string,
  allowed: readonly string[],
  sockets: readonly string[],
): string {
  const pathError = (reason: string): Error => new Error(`the path ${path} ${reason}`);
  if (!isPathListed(path, allowed)) throw pathError('is not allowed on this server');
  const normalized = resolve(path);
  if (resolveExisting([normalized]).length === 0) throw pathError('does not exist on this server');
  const trail = tracePath(normalized);
  const outer = resolveExisting(allowed).find(folder =>
    trail.some(step => step !== folder && isWithin(step, folder)),
  );
  if (outer !== undefined) throw pathError(`is inside ${outer}, which services may change`);
  const [real] = trail;
  if (resolveExisting(sockets).some(socket => isWithin(socket, real))) {
    throw pathError('leads to the socket of a container engine');
  }
  return real;
}

/** Resolves a path, and also returns every directory and symlink traversed on the way. */
function tracePath(path: string): readonly [end: string, ...before: string[]] {
  const folder = dirname(path);
  if (folder === path) return [path];
  const parents = tracePath(folder);
  const step = join(parents[0], basename(path));
  if (!lstatSync(step).isSymbolicLink()) return [step, ...parents];
  return [...tracePath(resolve(parents[0], readlinkSync(step))), step, ...parents];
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
