/*
 * Builds src/sdk/grpc.ts as one CommonJS file, which the SDK loads where `require()` cannot load ES
 * modules. The file exports a function that takes `sharedModules` and returns the module's exports.
 */
import { relative } from 'node:path';
import { build } from 'esbuild';
import { sharedModules } from '../dist/src/sdk/shared-modules.js';
import { useInlined } from './bundle-inlined.js';
import { externalPackageOptions } from './bundle-options.js';

const useSharedModules = {
  name: 'use-shared-modules',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[^.]/ }, ({ path }) =>
      path in sharedModules ? { path, namespace: 'shared' } : undefined,
    );
    onLoad({ filter: /./ }, ({ path, namespace }) => {
      const key = namespace === 'shared' ? path : relative('.', path).replaceAll('\\', '/');
      if (!(key in sharedModules)) return undefined;
      const lines = Object.keys(sharedModules[key]).map(
        name => `const _${name} = sharedModules['${key}'].${name}; export { _${name} as ${name} };`,
      );
      return { contents: lines.join('\n') };
    });
  },
};

await build({
  ...externalPackageOptions,
  entryPoints: ['src/sdk/grpc.ts'],
  outfile: 'dist/src/sdk/grpc-commonjs.cjs',
  packages: 'external',
  plugins: [useInlined, useSharedModules],
  format: 'cjs',
  keepNames: true,
  banner: { js: "'use strict';\nmodule.exports = sharedModules => {\nconst module = {};" },
  footer: { js: 'return module.exports;\n};' },
});
