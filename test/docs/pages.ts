import { readdirSync, readFileSync } from 'node:fs';
import { sep } from 'node:path';

const manual = readdirSync('docs', { recursive: true, encoding: 'utf8' })
  .filter(name => name.endsWith('.md'))
  .map(name => `docs/${name.replaceAll(sep, '/')}`)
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

/** Returns the code blocks between a heading and the next one. Throws if there are none. */
export function readCodeBlocks(path: string, heading: string): [string, ...string[]] {
  const sections = readPage(path).split(/^##+ /m);
  const section = sections.find(text => text.startsWith(`${heading}\n`)) ?? '';
  const [first, ...others] = captureAll(section, /^ *```.*\n([\s\S]*?)^ *```$/gm);
  if (first === undefined) throw new Error(`${path} has no code under "${heading}"`);
  return [first, ...others];
}
