import { sep } from 'node:path';

/** Gives a path from `path.join` forward slashes on every system. */
export const toPosixPath = (path: string): string =>
  sep === '/' ? path : path.replaceAll(sep, '/');

/** A map whose keys are paths with either separator. It stores them with forward slashes. */
export class PathMap<Value> extends Map<string, Value> {
  override get(path: string): Value | undefined {
    return super.get(toPosixPath(path));
  }

  override has(path: string): boolean {
    return super.has(toPosixPath(path));
  }

  override set(path: string, value: Value): this {
    return super.set(toPosixPath(path), value);
  }

  override delete(path: string): boolean {
    return super.delete(toPosixPath(path));
  }
}
