/* The esbuild options that the bundles share. */

export const baseOptions = { bundle: true, logLevel: 'warning' };

/** For code that runs in Node.js. */
export const nodeOptions = { ...baseOptions, platform: 'node', target: 'node26' };

/** Node.js loads these bundles' packages, so esbuild's default `module` condition must not apply. */
export const externalPackageOptions = { ...nodeOptions, conditions: [] };

/** For the CLI and its threads. */
export const programOptions = {
  ...externalPackageOptions,
  sourcemap: true,
  // With --enable-source-maps, Node.js parses every map at startup and reads sources from disk.
  sourcesContent: false,
};

/** Returns a plugin that leaves the imports that match `filter` to Node.js, which loads `path`. */
export const keepExternal = (filter, path) => ({
  name: 'keep-external',
  setup({ onResolve }) {
    onResolve({ filter }, () => ({ path, external: true }));
  },
});
