import { readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';

export type Source = { readonly path: string; readonly text: string };

/** Reads all TypeScript files below a directory, except generated ones. */
export const readSources = (directory: string): Source[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter(path => /\.tsx?$/.test(path) && !path.includes('generated'))
    .map(path => ({
      path: join(directory, path).replaceAll(sep, '/'),
      text: readFileSync(join(directory, path), 'utf8'),
    }));
