/*
 * Builds the web console. Its files become strings in a module of the gateway, so they are part of
 * the package, the image and users' own bundles, and need no path at run time.
 */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { build } from 'esbuild';
import { baseOptions } from './bundle-options.js';

const read = path => readFileSync(path, 'utf8');

/** The bundled libraries' licences require their notices in every copy. */
const notices = ['preact', 'uplot', 'eventsource-parser']
  .map(name => `/*! ${name}\n${read(`node_modules/${name}/LICENSE`).trim()}\n*/`)
  .join('\n');

const { outputFiles } = await build({
  ...baseOptions,
  entryPoints: ['src/console/main.tsx', 'src/console/styles/index.css'],
  entryNames: 'console',
  outdir: 'dist',
  minify: true,
  write: false,
  format: 'esm',
  target: ['chrome123', 'firefox128', 'safari17.5'],
  footer: { js: notices },
});

const assets = Object.fromEntries([
  ...outputFiles.map(({ path, text }) => [basename(path), text]),
  ...['index.html', 'icon.svg'].map(name => [name, read(`src/console/${name}`)]),
]);

/** The code that replaces `src/gateway/console/assets.ts`. */
export const assetsModule = `export const assets = ${JSON.stringify(assets)};\n`;

/** An esbuild plugin that makes the replacement. */
export const embedConsole = {
  name: 'embed-console',
  setup({ onLoad }) {
    onLoad({ filter: /gateway[\\/]console[\\/]assets\.ts$/ }, () => ({ contents: assetsModule }));
  },
};
