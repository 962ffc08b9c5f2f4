/**
 * `gossip-raft`: embeds servers and gateways in your own program, which is responsible for stopping
 * them. To connect to a cluster, use `gossip-raft/client`.
 */

export { InvalidArgumentError } from './common/errors/arguments.ts';
export { StartupError } from './common/errors/startup-error.ts';
export { version } from './common/platform/package.ts';
export {
  type ClusterConfiguration,
  type ParsedConfiguration,
  parseConfiguration,
} from './config/cluster-configuration.ts';
export { type LoadedConfiguration, loadConfiguration } from './config/load-configuration.ts';
export { type GatewayOptions, type RunningGateway, runGateway } from './gateway/run-gateway.ts';
export type { ServerOptions } from './server/core/server-options.ts';
export { type RunningServer, runServer } from './server/run-server.ts';
