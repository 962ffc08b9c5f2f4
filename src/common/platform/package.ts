import { existsSync, readFileSync } from 'node:fs';

/** The package's root directory. It is searched for, because bundling moves this file. */
export const packageRoot = folderWith('package.json', new URL('./', import.meta.url));

const packageFile = new URL('package.json', packageRoot);
export const { version } = JSON.parse(readFileSync(packageFile, 'utf8')) as {
  readonly version: string;
};

function folderWith(file: string, folder: URL): URL {
  return existsSync(new URL(file, folder)) ? folder : folderWith(file, new URL('../', folder));
}
