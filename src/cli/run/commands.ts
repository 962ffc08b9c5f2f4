import type { Command } from 'commander';
import {
  addSettingFlags,
  allowedHostsOption,
  configOption,
  dataOption,
  formatOption,
  hostOption,
  integerParser,
  machineOption,
  recordsOption,
  unlistedAddressOption,
} from '../support/options.ts';

const portNumber = integerParser(0, 65_535);

/** Registers the commands that start servers and gateways. */
export function addRunCommands(program: Command): void {
  addServerCommand(program);
  addClientCommand(program);
  addDevCommand(program);
  addInternalCommands(program);
}

function addServerCommand(program: Command): void {
  const server = program
    .command('server')
    .description('start one Raft server')
    .argument('[name]', 'server name from the configuration, such as n0')
    .addOption(configOption())
    .addOption(dataOption())
    .addOption(formatOption())
    .addOption(recordsOption())
    .addOption(unlistedAddressOption())
    .addOption(machineOption())
    .option('--sqlite', 'mirror the log, jobs and queues to raft.db (SQLite) in the data directory')
    .option('--http <port>', 'also serve the HTTP API on this port (default: off)', portNumber)
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    .action(async (name: string | undefined, options) => {
      const { serve } = await import('./server.ts');
      await serve({ ...options, name });
    });
  addSettingFlags(server);
}

function addClientCommand(program: Command): void {
  program
    .command('client')
    .description('start the client server (HTTP gateway)')
    .argument('[port]', 'HTTP port', portNumber, 8000)
    .addOption(configOption())
    .addOption(formatOption())
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    // Accepted and ignored, because scripts pass the same flags to `server` and `client`.
    .addOption(dataOption().hideHelp())
    .addOption(recordsOption().hideHelp())
    .action(async (port: number, options) => {
      const { serveGateway: serveClient } = await import('./gateway.ts');
      await serveClient({ ...options, port });
    });
}

function addDevCommand(program: Command): void {
  const dev = program
    .command('dev')
    .description('start all configured servers and a gateway on this machine')
    .addOption(configOption())
    .addOption(dataOption())
    .addOption(formatOption())
    .addOption(machineOption())
    .option('-p, --port <port>', 'HTTP port of the gateway', portNumber, 8000)
    .option('--secure', 'require TLS and tokens; the first run creates the credentials')
    .action(async (options, command: Command) => {
      const { runLocalCluster } = await import('./dev.ts');
      const isGiven = (name: string): boolean => command.getOptionValueSource(name) !== 'default';
      await runLocalCluster({
        ...options,
        isPortGiven: isGiven('port'),
        isConfigGiven: isGiven('config'),
      });
    });
  addSettingFlags(dev);
}

function addInternalCommands(program: Command): void {
  program
    .command('agent', { hidden: true })
    .description('run the services of a server (started by the server itself)')
    .argument('<name>', 'server name')
    .action(async (name: string) => {
      const { runAgent } = await import('./agent.ts');
      await runAgent(name);
    });

  program
    .command('reconcile-local', { hidden: true })
    .description('match the members of a single-machine cluster to its configuration')
    .addOption(configOption())
    .action(async options => {
      const { reconcileLocal } = await import('./local-membership.ts');
      await reconcileLocal(options);
    });
}
