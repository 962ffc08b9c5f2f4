/**
 * Runs `load` with a global `require`. A CommonJS package requires built-in modules while it loads. In
 * an ES module bundle, esbuild passes those calls to a global `require`, and throws if there is none.
 */
export function withGlobalRequire<Module>(load: () => Module): Module {
  if (Reflect.has(globalThis, 'require')) return load();
  Reflect.set(globalThis, 'require', requireBuiltIn);
  try {
    return load();
  } finally {
    Reflect.deleteProperty(globalThis, 'require');
  }
}

/** It throws like `require`, because `ws` would otherwise take its optional addon for installed. */
function requireBuiltIn(name: string): object {
  const module = process.getBuiltinModule(name);
  if (module === undefined) throw new Error(`cannot find the module ${name}`);
  return module;
}
