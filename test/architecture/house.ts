import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The floors of the house, from the ground up. A file imports from its own floor or from below. */
export const floors: readonly (readonly string[])[] = [
  [
    'src/common/assert.ts',
    'src/common/types.ts',
    'src/common/addresses.ts',
    'src/common/platform/calendar.ts',
    'src/common/platform/constant-time-equal.ts',
    'src/common/platform/package.ts',
    'src/errors',
    'src/events',
    'src/codec',
    'src/lists',
  ],
  ['src/consensus', 'src/machines'],
  ['src/storage', 'src/transport', 'src/config'],
  ['src/host', 'src/logging', 'src/agent', 'src/compose'],
  ['src/server', 'src/client', 'src/simulation'],
  ['src/gateway'],
  ['src/jobs'],
  ['src/cli', 'src/index.ts'],
];

export type Source = { readonly path: string; readonly text: string };

/** All that is written by hand below a folder. */
export const sourcesIn = (folder: string): Source[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.ts') && !path.includes('generated'))
    .map(path => ({ path: join(folder, path), text: readFileSync(join(folder, path), 'utf8') }));
