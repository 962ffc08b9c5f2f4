import { createHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';

const importPattern = /\b(from|import|require)(\s*\(?\s*)(['"])([^'"\n]+)\3/g;
const filesMax = 1000;

/**
 * Hashes a module and the files that it imports by a relative path. The hash does not depend on
 * their locations or line endings, nor on packages.
 */
export function digestSource(file: string): string {
  const paths = new Set([file]);
  const hash = createHash('sha256');
  for (const path of paths) {
    const source = readSource(path).replace(importPattern, (match, keyword, _, __, specifier) => {
      if (!/^(?:\.{0,2}\/|file:)/.test(specifier)) return match;
      const imported = specifier.startsWith('.') ? findFile(dirname(path), specifier) : undefined;
      const isOwn = imported !== undefined && !imported.includes(`${sep}node_modules${sep}`);
      if (isOwn && paths.size < filesMax) paths.add(imported);
      return keyword;
    });
    hash.update(`${source}\0`);
  }
  return hash.digest('hex').slice(0, 16);
}

function readSource(path: string): string {
  try {
    return readFileSync(path, 'utf8').replaceAll('\r\n', '\n').trim();
  } catch {
    return '';
  }
}

/** Returns undefined for a path in a comment or string that only looks like an import. */
function findFile(directory: string, specifier: string): string | undefined {
  for (const suffix of ['.js', '/index.js', '']) {
    try {
      return realpathSync(resolve(directory, specifier + suffix));
    } catch {
      // Try the next of the names that `require` accepts.
    }
  }
  return undefined;
}
