/*
 * Node.js resolves, reads and links each ES module separately, so a package with many of them slows
 * down the start of every process. The bundles therefore load two such packages differently.
 */
import { readFileSync } from 'node:fs';

const read = path => readFileSync(path, 'utf8');

/** Loads the package's CommonJS build, which is a single file. */
const requireXmlParser = `import { createRequire } from 'node:module';
export const { XMLParser, XMLValidator } = createRequire(import.meta.url)('fast-xml-parser');`;

/** An esbuild plugin that bundles zod and leaves the other packages to Node.js. */
export const resolvePackages = {
  name: 'resolve-packages',
  setup({ onResolve, onLoad, initialOptions: { format } }) {
    onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
      if (path === 'zod' || kind === 'entry-point') return undefined;
      if (path === 'fast-xml-parser' && format === 'esm') return { path, namespace: 'require' };
      // A subpath import, such as #jsonc-parser, stands for the package of the same name.
      return { path: path.replace(/^#/, ''), external: true };
    });
    onLoad({ filter: /./, namespace: 'require' }, () => ({ contents: requireXmlParser }));
    // zod exports dozens of translations of its messages. It imports English separately.
    onLoad({ filter: /zod[\\/]v4[\\/]locales[\\/]index\.js$/ }, () => ({ contents: 'export {};' }));
    // The licence requires its notice in every copy.
    onLoad({ filter: /zod[\\/]v4[\\/]core[\\/]core\.js$/ }, ({ path }) => ({
      contents: `/*! zod\n${read('node_modules/zod/LICENSE')}*/\n${read(path)}`,
    }));
  },
};

/**
 * Replaces the SDK's lazy `require()` with an import. The CLI needs gRPC anyway, and esbuild would
 * wrap each module that the `require()` reaches, the state machines included, in an initializer.
 */
export const importGrpc = {
  name: 'import-grpc',
  setup({ onLoad }) {
    onLoad({ filter: /sdk[\\/]load-grpc\.ts$/ }, () => ({
      contents: "import * as grpc from './grpc.ts'; export const loadGrpc = () => grpc;",
    }));
  },
};
