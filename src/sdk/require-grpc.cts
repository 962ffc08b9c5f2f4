/*
 * This file is CommonJS because a literal `require()` is the only synchronous, lazy import that
 * both Node.js and bundlers follow.
 */

module.exports = function requireGrpc(): unknown {
  // grpc-js is CommonJS and requires built-in modules while it loads. In an ES module bundle,
  // esbuild passes those calls to a global `require`, and throws if there is none.
  const lendsRequire = !Reflect.has(globalThis, 'require');
  if (lendsRequire) Reflect.set(globalThis, 'require', process.getBuiltinModule);
  try {
    return require('./grpc.js');
  } finally {
    if (lendsRequire) Reflect.deleteProperty(globalThis, 'require');
  }
};
