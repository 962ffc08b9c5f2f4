/*
 * This file is CommonJS because a literal `require()` is the only synchronous, lazy import that
 * both Node.js and bundlers follow.
 */

module.exports = function requireGrpc(sharedModules: object): unknown {
  try {
    return require('./grpc.js');
  } catch (error) {
    return requireCommonJsBuild(sharedModules, error);
  }
};

/**
 * `require()` cannot load ES modules in Jest, under Yarn's Plug'n'Play, or with
 * `--no-require-module`. It can also fail while an `import()` of the same module is pending.
 */
function requireCommonJsBuild(sharedModules: object, firstError: unknown): unknown {
  // A variable, so that bundlers leave this second copy out. scripts/bundle.js writes the file.
  const name = 'grpc-commonjs.cjs';
  try {
    return require(require('node:path').join(__dirname, name))(sharedModules);
  } catch (error) {
    throw new AggregateError([firstError, error], `cannot load the gRPC client: ${firstError}`);
  }
}
