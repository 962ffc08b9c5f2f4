/*
 * Builds the package's entry points as CommonJS, for loaders whose `require()` cannot load ES
 * modules, such as Jest. They share one bundle, so that each module exists once. The bundle
 * initializes a module when an entry point first needs it.
 */
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import { build } from 'esbuild';
import { embedConsole } from './bundle-console.js';
import { useInlined } from './bundle-inlined.js';
import { externalPackageOptions } from './bundle-options.js';

const read = path => readFileSync(path, 'utf8');

const outfile = 'dist/library.cjs';
const entries = Object.values(JSON.parse(read('package.json')).exports).filter(
  entry => entry.require !== undefined,
);
/** Packages that exist only as ES modules. They are bundled with their dependencies. */
const esModulePackages = ['eventsource-parser', 'lowdb', 'p-limit', 'raw-body'];
/** Returns the directory of the package that a file belongs to, if any. */
const findPackage = path => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(path)?.[0];

const toCommonJs = {
  name: 'to-commonjs',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[^./]/ }, ({ path, importer }) =>
      esModulePackages.includes(path.split('/')[0]) || findPackage(relative('.', importer))
        ? undefined
        : { path: path.replace(/^#/, ''), external: true },
    );
    onLoad({ filter: /sdk[\\/]load-grpc\.ts$/ }, () => ({
      contents: "export const loadGrpc = () => require('./grpc.ts');",
    }));
    onLoad({ filter: /lease-renewer-source\.ts$/ }, () => ({
      contents: read('dist/src/sdk/jobs/renewal/lease-renewer-source.js'),
    }));
    // Threads and child processes run the files that lie next to the ES module.
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const compiled = relative('.', path).replaceAll('\\', '/').replace(/ts$/, 'js');
      const contents = read(path).replaceAll('import.meta.url', `resolveUrl('${compiled}')`);
      return { contents, loader: 'ts' };
    });
  },
};

const loaders = entries.map(entry => {
  const source = entry.default.replace('./dist/', './').replace(/js$/, 'ts');
  return `exports['${entry.require}'] = () => require('${source}');`;
});

const { metafile } = await build({
  ...externalPackageOptions,
  stdin: { contents: loaders.join('\n'), resolveDir: '.' },
  outfile,
  plugins: [embedConsole, useInlined, toCommonJs],
  format: 'cjs',
  // Jest supports `import()` only with a flag.
  supported: { 'dynamic-import': false },
  // esbuild renames a class whose name another module also uses.
  keepNames: true,
  banner: {
    js: `'use strict';
const resolveUrl = path => new URL(path, require('node:url').pathToFileURL(__filename)).href;`,
  },
  metafile: true,
});

// The bundled packages' licences require their notices in every copy.
for (const folder of new Set(
  Object.keys(metafile.inputs).flatMap(path => findPackage(path) ?? []),
)) {
  const licence = readdirSync(folder).find(name => /^licen[cs]e/i.test(name));
  appendFileSync(outfile, `/*! ${basename(folder)}\n${read(`${folder}/${licence}`).trim()}\n*/\n`);
}

for (const { require: path, types, default: module } of entries) {
  writeFileSync(path, `module.exports = require('./${basename(outfile)}')['${path}']();\n`);
  // With `--module node16`, TypeScript reports this import of an ES module, but still resolves it.
  // A copy of the declarations would make the classes of `import` and `require()` incompatible.
  const declarations = `// @ts-ignore\nexport * from '${module.replace('./dist/', './')}';\n`;
  writeFileSync(types.require, declarations);
}
