import { existsSync, readFileSync } from 'node:fs';

/** The folder of the package, wherever in it the build has put this file. */
export const packageRoot = folderWith('package.json', new URL('./', import.meta.url));

const packageFile = new URL('package.json', packageRoot);
export const { version } = JSON.parse(readFileSync(packageFile, 'utf8')) as {
  readonly version: string;
};

function folderWith(file: string, folder: URL): URL {
  return existsSync(new URL(file, folder)) ? folder : folderWith(file, new URL('../', folder));
}
