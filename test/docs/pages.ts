import { readdirSync, readFileSync } from 'node:fs';

const manual = readdirSync('docs', { recursive: true, encoding: 'utf8' })
  .filter(name => name.endsWith('.md'))
  .map(name => `docs/${name}`)
  .sort((a, b) => a.localeCompare(b));

export const readPage = (path: string): string => readFileSync(path, 'utf8');

/** Every Markdown page of the project. */
export const pages = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', ...manual].map(path => ({
  path,
  text: readPage(path),
}));

/** Returns the first capture group of every match. */
export const captureAll = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, capture = '']) => capture);
