export type ServerArguments = {
  readonly id: string;
  /** Path of the configuration file. */
  readonly config: string;
  readonly dataDir?: string | undefined;
  readonly httpPort?: number | undefined;
  readonly etcdPort?: number | undefined;
  /** Files that export custom state machines. */
  readonly machineFiles?: readonly string[] | undefined;
  /** Any other flags. */
  readonly flags?: readonly string[];
};

/** Returns the CLI arguments that run one server. */
export function buildServerArguments(server: ServerArguments): string[] {
  const { id, config, dataDir, httpPort, etcdPort, machineFiles = [], flags = [] } = server;
  return [
    'server',
    id,
    ...toFlag('--config', config),
    ...toFlag('--data-dir', dataDir),
    ...toFlag('--http', httpPort),
    ...toFlag('--etcd', etcdPort),
    ...machineFiles.flatMap(file => toFlag('--machine', file)),
    ...flags,
  ];
}

const toFlag = (name: string, value: string | number | undefined): string[] =>
  value === undefined ? [] : [name, String(value)];
