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
  api: {
    values: ['machines', 'formats', 'client/cluster', 'orchestrator/compose', 'orchestrator/spec'],
    types: ['client', 'config'],
  },
  requests: {
    values: [
      'api',
      'machines',
      'client/arguments',
      'client/cluster',
      'client/read',
      'orchestrator/compose',
    ],
    types: ['client', 'config'],
  },
  formats: { values: ['machines'] },
  security: { values: ['config'] },
  storage: { values: ['consensus', 'formats'] },
  transport: { values: ['consensus', 'security'] },
  host: { values: ['consensus', 'machines', 'formats'], types: ['storage'] },
  client: { values: ['transport', 'formats', 'machines', 'consensus', 'config', 'security'] },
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
      'security',
    ],
  },
  orchestrator: { values: ['client', 'machines', 'config', 'security'] },
  sdk: {
    values: ['client', 'api', 'requests', 'machines', 'config', 'security'],
    types: ['transport'],
  },
  gateway: {
    values: [
      'client',
      'api',
      'requests',
      'orchestrator',
      'machines',
      'config',
      'security',
      'storage/snapshot',
    ],
    types: ['consensus', 'transport'],
  },
  etcd: {
    values: [
      'server',
      'host',
      'client',
      'transport',
      'machines',
      'security',
      'gateway/http/guards',
      'gateway/http/metrics',
    ],
    types: ['config', 'consensus'],
  },
  simulation: {
    values: [
      ...['sdk', 'gateway', 'requests', 'api', 'client', 'server', 'transport'],
      ...['host', 'consensus', 'machines', 'storage', 'formats', 'orchestrator'],
    ],
  },
};

/** The modules that each module of `src` may import. Every module may also import `common`. */
export const allowedImports: Readonly<Record<string, AllowedImports>> = {
  ...libraries,
  console: { values: ['api/calls'], types: ['api'] },
  launcher: { values: ['transport'] },
  backup: {
    values: [
      ...['formats', 'machines', 'host', 'storage'],
      ...['server/snapshot', 'server/mirrors'],
    ],
    types: ['consensus'],
  },
  cli: { values: [...Object.keys(libraries), 'launcher', 'backup'] },
  testing: { values: [...Object.keys(libraries), 'launcher'] },
  'index.ts': { values: Object.keys(libraries) },
};
