import type { ContainerCreateOptions } from 'dockerode';
import type { ServiceSpec } from '../../spec/unit-spec.ts';

/* Translates Docker API container requests into a compose file. */

const composeConditions = {
  started: 'service_started',
  healthy: 'service_healthy',
  completed: 'service_completed_successfully',
} as const;
const nanosecondsPerSecond = 1e9;

export type ComposeFileInput = {
  readonly services: readonly {
    readonly service: ServiceSpec;
    readonly request: ContainerCreateOptions;
    readonly networks: readonly string[];
  }[];
  readonly networks: readonly string[];
  readonly volumes: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly pull: boolean;
  /** Metadata for a later agent that adopts the project. */
  readonly metadata: object;
};

export function buildComposeFile({ services, metadata, ...parts }: ComposeFileInput): string {
  const { networks, volumes, labels, pull } = parts;
  const toDefinitions = (names: readonly string[]): object =>
    Object.fromEntries(names.map(name => [name, { name, labels }]));
  const file = {
    services: Object.fromEntries(
      services.map(({ service, request, networks: attachedNetworks }) => [
        service.name,
        {
          ...toComposeService(service, request),
          ...toPullPolicy(pull),
          ...toNetworks(service, attachedNetworks),
        },
      ]),
    ),
    networks: toDefinitions(networks),
    volumes: toDefinitions(volumes),
  };
  // Escape dollar signs, or Compose would substitute variables from its own environment.
  const escapedJson = JSON.stringify(file, (_, value) =>
    typeof value === 'string' ? value.replaceAll('$', '$$$$') : value,
  );
  // Encode the metadata as Base64, so that Compose does not substitute variables in it.
  const encodedMetadata = Buffer.from(JSON.stringify(metadata)).toString('base64');
  return JSON.stringify({ ...JSON.parse(escapedJson), 'x-gossip-raft': encodedMetadata });
}

/** Extracts the metadata that `buildComposeFile` embedded. */
export const readProjectMetadata = (text: string): unknown =>
  JSON.parse(Buffer.from(JSON.parse(text)['x-gossip-raft'], 'base64').toString());

const toPullPolicy = (pull: boolean): object => ({ pull_policy: pull ? 'missing' : 'never' });

const toNetworks = ({ name }: ServiceSpec, networks: readonly string[]): object =>
  networks.length === 0
    ? {}
    : { networks: Object.fromEntries(networks.map(network => [network, { aliases: [name] }])) };

function toComposeService(
  { after, health, stopGraceMs, ports }: ServiceSpec,
  { HostConfig = {}, ...request }: ContainerCreateOptions,
): object {
  const { LogConfig, NanoCpus = 0, Mounts = [], Tmpfs = {} } = HostConfig;
  return {
    container_name: request.name,
    image: request.Image,
    entrypoint: request.Entrypoint,
    command: request.Cmd,
    user: request.User,
    working_dir: request.WorkingDir,
    environment: request.Env,
    labels: request.Labels,
    stop_signal: request.StopSignal,
    stop_grace_period: `${stopGraceMs}ms`,
    restart: 'no',
    depends_on: Object.fromEntries(
      after.map(({ service, is: condition }) => [
        service,
        { condition: composeConditions[condition] },
      ]),
    ),
    healthcheck: health && {
      test: ['CMD', ...health.command],
      interval: `${health.intervalMs}ms`,
      timeout: `${health.timeoutMs}ms`,
      start_period: `${health.startMs}ms`,
      retries: health.retries,
    },
    // The engine picks a free host port.
    ports: ports.map(port => `127.0.0.1::${port}`),
    volumes: Mounts.map(({ Type, Source, Target, ReadOnly }) => ({
      ...{ type: Type, source: Source, target: Target, read_only: ReadOnly },
    })),
    tmpfs: Object.entries(Tmpfs).map(([path, options]) => `${path}:${options}`),
    cap_drop: HostConfig.CapDrop,
    security_opt: HostConfig.SecurityOpt,
    sysctls: HostConfig.Sysctls,
    pids_limit: HostConfig.PidsLimit,
    mem_limit: HostConfig.Memory,
    memswap_limit: HostConfig.MemorySwap,
    cpus: NanoCpus === 0 ? undefined : NanoCpus / nanosecondsPerSecond,
    read_only: HostConfig.ReadonlyRootfs,
    init: HostConfig.Init,
    logging: { driver: LogConfig?.Type, options: LogConfig?.Config },
  };
}
