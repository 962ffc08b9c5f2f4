/*
 * The program in few files instead of hundreds, which Node.js reads in two thirds of the time. What
 * others import from the package stays as TypeScript has compiled it.
 */
import { readdirSync, rmSync } from 'node:fs';
import { build } from 'esbuild';

const folder = 'dist';
const threads = [
  'sdk/jobs/lease-renewer-thread',
  'server/mirrors/sqlite-thread',
  'simulation/seed-worker',
];

const { metafile } = await build({
  entryPoints: ['cli/main', ...threads].map(name => `src/${name}.ts`),
  entryNames: '[name]',
  outdir: folder,
  bundle: true,
  splitting: true,
  packages: 'external',
  platform: 'node',
  target: 'node20',
  format: 'esm',
  sourcemap: true,
  metafile: true,
  logLevel: 'warning',
});

// Names of parts tell what is in them: those of the last build are of no use any more.
for (const name of readdirSync(folder).filter(one => /\.js(?:\.map)?$/.test(one))) {
  if (metafile.outputs[`${folder}/${name}`] === undefined) rmSync(`${folder}/${name}`);
}
