/*
 * Builds the CLI as one CommonJS file, because our code cache works only for CommonJS.
 * src/cli/startup/cached-bundle.ts loads it.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';
import { embedConsole } from './bundle-console.js';
import { useInlined } from './bundle-inlined.js';
import { keepExternal, programOptions } from './bundle-options.js';
import { importGrpc, resolvePackages } from './bundle-packages.js';

const keepImportFileSeparate = keepExternal(/\/import-file\.ts$/, './import-file.js');

/** esbuild assumes that an external package is CommonJS, whose default export is the whole module. */
const requireEsModule = {
  name: 'require-es-module',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^p-limit$/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'es-module' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'es-module' }, ({ path }) => ({
      contents: `export default require('${path}').default;`,
    }));
  },
};

const outfile = 'dist/cli.cjs';
await build({
  ...programOptions,
  entryPoints: ['src/cli/run-cli.ts'],
  outfile,
  plugins: [
    keepImportFileSeparate,
    requireEsModule,
    embedConsole,
    importGrpc,
    useInlined,
    resolvePackages,
  ],
  format: 'cjs',
  // Cached code cannot call `import()`, so packages are loaded with `require()`.
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': 'bundleUrl' },
  banner: {
    js: "'use strict';\nconst bundleUrl = require('node:url').pathToFileURL(__filename).href;",
  },
});

// esbuild escapes strings, but not comments or regular expressions. One such character would make
// Node.js decode the whole file as UTF-16.
const toEscape = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
writeFileSync(outfile, readFileSync(outfile, 'utf8').replace(/[\u0080-\uffff]/g, toEscape));
