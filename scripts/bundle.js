/*
 * Bundles the CLI into a few files, which cuts its load time by a third. The package's library
 * entry points use the unbundled TypeScript output.
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { assetsModule, embedConsole } from './bundle-console.js';
import './bundle-grpc.js';
import { importGrpc, resolvePackages } from './bundle-packages.js';
import './bundle-commonjs.js';

const folder = 'dist';
/** Entry points of threads and child processes. */
const threads = [
  'orchestrator/watchdog/watchdog-process',
  'sdk/jobs/renewal/lease-renewer-thread',
  'server/mirrors/sqlite-thread',
  'simulation/seed-worker',
];

const { metafile } = await build({
  entryPoints: ['cli/main', 'cli/support/import-file', ...threads].map(name => `src/${name}.ts`),
  entryNames: '[name]',
  outdir: folder,
  bundle: true,
  splitting: true,
  // Node.js loads the external packages, so the default `module` condition must not apply.
  conditions: [],
  plugins: [embedConsole, importGrpc, resolvePackages],
  platform: 'node',
  target: 'node20',
  format: 'esm',
  sourcemap: true,
  // With --enable-source-maps, Node.js parses every map at startup and reads sources from disk.
  sourcesContent: false,
  metafile: true,
  logLevel: 'warning',
});

writeFileSync(`${folder}/src/gateway/console/assets.js`, assetsModule);

// Chunk names contain a content hash, so chunks from earlier builds must be deleted.
for (const name of readdirSync(folder).filter(file => /\.js(?:\.map)?$/.test(file))) {
  if (metafile.outputs[`${folder}/${name}`] === undefined) rmSync(`${folder}/${name}`);
}

// A relay container sees a single file, so it cannot share chunks with the CLI.
await build({
  entryPoints: ['src/orchestrator/discovery/relay-main.ts'],
  outfile: `${folder}/relay.js`,
  bundle: true,
  platform: 'node',
  target: 'node20',
  format: 'cjs',
  logLevel: 'warning',
});

// A user's bundle does not contain the lease renewal thread's file, so the SDK carries a copy of
// the thread as text. The copy reads no event streams, so it leaves out their parser.
const withoutEventParser = {
  name: 'without-event-parser',
  setup(plugin) {
    plugin.onResolve({ filter: /^eventsource-parser$/ }, ({ path }) => ({
      path,
      namespace: 'empty',
    }));
    plugin.onLoad({ filter: /./, namespace: 'empty' }, () => ({ contents: 'module.exports = {}' }));
  },
};
const { outputFiles } = await build({
  entryPoints: ['src/sdk/jobs/renewal/lease-renewer-embedded.ts'],
  bundle: true,
  minify: true,
  write: false,
  platform: 'node',
  target: 'node20',
  format: 'cjs',
  plugins: [withoutEventParser],
  logLevel: 'warning',
});
writeFileSync(
  `${folder}/src/sdk/jobs/renewal/lease-renewer-source.js`,
  `export const embeddedThreadSource = ${JSON.stringify(outputFiles[0].text)};\n`,
);
