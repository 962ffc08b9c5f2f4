/*
 * Builds every bundle. dist/main.js only loads the CLI: from dist/cli.cjs if it can, and otherwise
 * from the TypeScript output in dist/src, which the package's library entry points also use.
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { assetsModule } from './bundle-console.js';
import './bundle-grpc.js';
import { useInlined } from './bundle-inlined.js';
import { keepExternal, nodeOptions, programOptions } from './bundle-options.js';
import { importGrpc, resolvePackages } from './bundle-packages.js';
import './bundle-commonjs.js';

const folder = 'dist';
/** Entry points of threads and child processes. */
const threads = [
  'cli/machines/code-child',
  'cli/machines/code-supervisor',
  'gateway/services/compose-thread',
  'orchestrator/watchdog/watchdog-process',
  'sdk/jobs/renewal/lease-renewer-thread',
  'server/mirrors/sqlite-thread',
  'simulation/seed-worker',
  'storage/archive/compress-thread',
  'storage/fs/read-thread',
];

const { metafile } = await build({
  ...programOptions,
  entryPoints: ['cli/main', 'cli/startup/warm-cache', 'cli/support/import-file', ...threads].map(
    name => `src/${name}.ts`,
  ),
  entryNames: '[name]',
  outdir: folder,
  splitting: true,
  plugins: [
    keepExternal(/\/run-cli\.ts$/, './src/cli/run-cli.js'),
    importGrpc,
    useInlined,
    resolvePackages,
  ],
  format: 'esm',
  metafile: true,
});

writeFileSync(`${folder}/src/gateway/console/assets.js`, assetsModule);

// Chunk names contain a content hash, so chunks from earlier builds must be deleted.
for (const name of readdirSync(folder).filter(file => /\.js(?:\.map)?$/.test(file))) {
  if (metafile.outputs[`${folder}/${name}`] === undefined) rmSync(`${folder}/${name}`);
}

// A relay container sees a single file, so it cannot share chunks with the CLI.
await build({
  ...nodeOptions,
  entryPoints: ['src/orchestrator/discovery/relay-main.ts'],
  outfile: `${folder}/relay.js`,
  format: 'cjs',
});

// A user's bundle does not contain the lease renewal thread's file, so the SDK carries a copy of
// the thread as text. The copy reads no event streams and opens no socket, so it leaves out their
// packages.
const withoutUnusedPackages = {
  name: 'without-unused-packages',
  setup(plugin) {
    plugin.onResolve({ filter: /^(?:eventsource-parser|ws)$/ }, ({ path }) => ({
      path,
      namespace: 'empty',
    }));
    plugin.onLoad({ filter: /./, namespace: 'empty' }, () => ({ contents: 'module.exports = {}' }));
  },
};
const { outputFiles } = await build({
  ...nodeOptions,
  entryPoints: ['src/sdk/jobs/renewal/lease-renewer-embedded.ts'],
  minify: true,
  write: false,
  format: 'cjs',
  plugins: [withoutUnusedPackages, useInlined],
});
writeFileSync(
  `${folder}/src/sdk/jobs/renewal/lease-renewer-source.js`,
  `export const embeddedThreadSource = ${JSON.stringify(outputFiles[0].text)};\n`,
);

// This comes last, because it includes the thread's text.
await import('./bundle-library.js');

// `prepare-checkout.js` compares this file's time with that of the sources.
writeFileSync(`${folder}/.built`, new Date().toISOString());
