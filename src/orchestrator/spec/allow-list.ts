import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';

/* What services may be, and see of this machine: nothing that is not named. */

/** Whether a program is the allowed one: by its path, or by its name alone. */
export const namedCommand = (program: string, allowed: string): boolean =>
  allowed === program || (!program.includes('/') && basename(allowed) === program);

/** An image is allowed as it is written; one without a tag stands for all of its tags. */
export function isImageAllowed(image: string, allowed: readonly string[]): boolean {
  const wanted = withoutRegistry(image);
  const [repository = ''] = wanted.split('@');
  const named = repository.replace(/:[^/:]*$/, '');
  return allowed.map(withoutRegistry).some(one => one === wanted || one === named);
}

/** Engines take `nginx` for `docker.io/library/nginx`. */
const withoutRegistry = (image: string): string => image.replace(/^docker\.io\/(library\/)?/, '');

/** What only lies in a named folder is not named. */
export const isPathNamed = (path: string, allowed: readonly string[]): boolean =>
  allowed.some(one => resolve(one) === resolve(path));

/** Whether it is that folder or file, or lies in it, as far as the paths tell. */
const isWithin = (path: string, folder: string): boolean => {
  const way = relative(folder, path);
  return way === '' || !(way === '..' || way.startsWith('../'));
};

/**
 * Where the file or folder really is that the configuration names. What only lies in a named folder
 * is not allowed: whoever writes there could put a link to `/` in its place after we have looked,
 * and before the engine does (CVE-2017-1002101).
 *
 * @param sockets of engines: whoever has one of them has the machine.
 */
export function allowedPath(
  path: string,
  allowed: readonly string[],
  sockets: readonly string[],
): string {
  const refuse = (why: string): Error => new Error(`the path ${path} ${why}`);
  if (!isPathNamed(path, allowed)) throw refuse('is not allowed here');
  const wanted = resolve(path);
  if (realPathsOf([wanted]).length === 0) throw refuse('is not on this server');
  const way = wayTo(wanted);
  const outer = realPathsOf(allowed).find(folder =>
    way.some(place => place !== folder && isWithin(place, folder)),
  );
  if (outer !== undefined) throw refuse(`lies in ${outer}, which services may change`);
  const [real] = way;
  if (realPathsOf(sockets).some(socket => isWithin(socket, real))) {
    throw refuse('leads to the socket of a container engine');
  }
  return real;
}

/** Where a path ends, and all folders and links on the way, which have a say in that. */
function wayTo(path: string): readonly [end: string, ...before: string[]] {
  const folder = dirname(path);
  if (folder === path) return [path];
  const above = wayTo(folder);
  const place = join(above[0], basename(path));
  if (!lstatSync(place).isSymbolicLink()) return [place, ...above];
  return [...wayTo(resolve(above[0], readlinkSync(place))), place, ...above];
}

/** Of those that are there. */
const realPathsOf = (paths: readonly string[]): string[] =>
  paths.flatMap(path => {
    try {
      return realpathSync(path);
    } catch {
      return [];
    }
  });
