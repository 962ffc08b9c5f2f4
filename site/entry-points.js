import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const manifest = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));

/** The package's entry points: the `name` that a program imports, and the `source` file. */
export const entryPoints = Object.entries(manifest.exports)
  .filter(([, { types }]) => types !== undefined)
  .map(([path, { types }]) => ({
    name: join(manifest.name, path),
    source: types.default.replace('./dist/', '').replace('.d.ts', '.ts'),
  }))
  // Most readers need a client, so the root, which embeds servers, comes last.
  .sort((a, b) => (a.name === manifest.name) - (b.name === manifest.name));
