type AllowedImports = {
  /** Modules, or subdirectories of modules, from which anything may be imported. */
  readonly values?: readonly string[];
  /** Modules from which only types may be imported. */
  readonly types?: readonly string[];
};

const libraries: Readonly<Record<string, AllowedImports>> = {
  common: {},
  consensus: {},
  machines: {},
  config: {},
  logging: {},
  api: { values: ['machines'] },
  formats: { values: ['machines'] },
  storage: { values: ['consensus', 'formats'] },
  transport: { values: ['consensus'] },
  host: { values: ['consensus', 'machines'], types: ['storage', 'formats'] },
  client: { values: ['transport', 'formats', 'machines', 'consensus', 'config'] },
  server: {
    values: [
      'host',
      'storage',
      'transport',
      'formats',
      'machines',
      'consensus',
      'config',
      'logging',
      'orchestrator/spec',
    ],
  },
  orchestrator: { values: ['client', 'machines', 'config'] },
  sdk: { values: ['client', 'api', 'machines', 'config'], types: ['transport'] },
  gateway: {
    values: ['client', 'api', 'orchestrator', 'machines', 'config'],
    types: ['consensus', 'transport'],
  },
  simulation: { values: ['host', 'consensus', 'machines', 'storage', 'formats', 'orchestrator'] },
};

/** The modules that each module of `src` may import. Every module may also import `common`. */
export const allowedImports: Readonly<Record<string, AllowedImports>> = {
  ...libraries,
  cli: { values: Object.keys(libraries) },
  'index.ts': { values: Object.keys(libraries) },
};
