import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';

/* Allow-list checks for commands, images and host paths. Anything not listed is denied. */

/** Matches a program against an allow-list entry, by full path or by bare name. */
export const namedCommand = (program: string, allowed: string): boolean =>
  allowed === program || (!program.includes('/') && basename(allowed) === program);

/** Matches an image against the allow list. An entry without a tag allows every tag. */
export function isImageAllowed(image: string, allowed: readonly string[]): boolean {
  const wanted = withoutRegistry(image);
  const [repository = ''] = wanted.split('@');
  const named = repository.replace(/:[^/:]*$/, '');
  return allowed.map(withoutRegistry).some(one => one === wanted || one === named);
}

/** Engines treat `nginx` and `docker.io/library/nginx` as the same image. */
const withoutRegistry = (image: string): string => image.replace(/^docker\.io\/(library\/)?/, '');

/** Requires an exact match: listing a directory does not allow the paths inside it. */
export const isPathNamed = (path: string, allowed: readonly string[]): boolean =>
  allowed.some(one => resolve(one) === resolve(path));

/** Checks lexically whether the path is the given directory or inside it. */
const isWithin = (path: string, folder: string): boolean => {
  const way = relative(folder, path);
  return way === '' || !(way === '..' || way.startsWith('../'));
};

/**
 * Returns the real path of an allowed mount, or throws. Paths inside an allowed directory are
 * denied: a service with write access could swap one for a symlink to `/` after this check and
 * before the engine mounts it (CVE-2017-1002101).
 *
 * @param sockets container engine sockets, which would give a service control of the host.
 */
export function allowedPath(
  path: string,
  allowed: readonly string[],
  sockets: readonly string[],
): string {
  const refuse = (why: string): Error => new Error(`the path ${path} ${why}`);
  if (!isPathNamed(path, allowed)) throw refuse('is not allowed on this server');
  const wanted = resolve(path);
  if (realPathsOf([wanted]).length === 0) throw refuse('does not exist on this server');
  const way = wayTo(wanted);
  const outer = realPathsOf(allowed).find(folder =>
    way.some(place => place !== folder && isWithin(place, folder)),
  );
  if (outer !== undefined) throw refuse(`is inside ${outer}, which services may change`);
  const [real] = way;
  if (realPathsOf(sockets).some(socket => isWithin(socket, real))) {
    throw refuse('leads to the socket of a container engine');
  }
  return real;
}

/** Resolves a path, and also returns every directory and symlink traversed on the way. */
function wayTo(path: string): readonly [end: string, ...before: string[]] {
  const folder = dirname(path);
  if (folder === path) return [path];
  const above = wayTo(folder);
  const place = join(above[0], basename(path));
  if (!lstatSync(place).isSymbolicLink()) return [place, ...above];
  return [...wayTo(resolve(above[0], readlinkSync(place))), place, ...above];
}

/** Returns the real paths, skipping those that do not exist. */
const realPathsOf = (paths: readonly string[]): string[] =>
  paths.flatMap(path => {
    try {
      return realpathSync(path);
    } catch {
      return [];
    }
  });
