import { existsSync, readFileSync } from 'node:fs';

/** The package's root directory. It is searched for, because bundling moves this file. */
export const packageRoot = findUpward('package.json', new URL('./', import.meta.url));

const packageFile = new URL('package.json', packageRoot);
export const { version } = JSON.parse(readFileSync(packageFile, 'utf8')) as {
  readonly version: string;
};

function findUpward(file: string, directory: URL): URL {
  return existsSync(new URL(file, directory))
    ? directory
    : findUpward(file, new URL('../', directory));
}
