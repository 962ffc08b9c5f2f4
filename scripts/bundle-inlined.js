/*
 * The project uses one function of @exodus/bytes. Loading the package takes longer than loading the
 * SDK's other packages together. Every build therefore contains a copy of the function, and the
 * package is not installed with ours.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { nodeOptions } from './bundle-options.js';

const module = 'src/common/platform/byte-order-mark';
// The licence requires its notice in every copy.
const licence = readFileSync('node_modules/@exodus/bytes/LICENSE', 'utf8');

const { outputFiles } = await build({
  ...nodeOptions,
  entryPoints: [`${module}.ts`],
  banner: { js: `/*! @exodus/bytes\n${licence}*/` },
  format: 'esm',
  write: false,
});
const contents = outputFiles[0].text;
writeFileSync(`dist/${module}.js`, contents);

/** An esbuild plugin that gives a bundle the copy. */
export const useInlined = {
  name: 'use-inlined',
  setup({ onLoad }) {
    onLoad({ filter: /platform[\\/]byte-order-mark\.ts$/ }, () => ({ contents }));
  },
};
