import type { Command } from 'commander';
import {
  addSettingFlags,
  allowedHostsOption,
  configOption,
  dataDirOption,
  hostOption,
  integerParser,
  logFormatOption,
  machineOption,
  textRecordsOption,
  unlistedAddressOption,
} from '../support/options.ts';

const parsePort = integerParser(0, 65_535);

/** Registers the commands that start servers and gateways. */
export function addRunCommands(program: Command): void {
  addServerCommand(program);
  addClientCommand(program);
  addDevCommand(program);
  addInternalCommands(program);
}

function addServerCommand(program: Command): void {
  const serverCommand = program
    .command('server')
    .description('start one Raft server')
    .argument('[name]', 'server name from the configuration, such as n0')
    .addOption(configOption())
    .addOption(dataDirOption())
    .addOption(logFormatOption())
    .addOption(textRecordsOption())
    .addOption(unlistedAddressOption())
    .addOption(machineOption())
    .option('--sqlite', 'mirror the log, jobs and queues to raft.db (SQLite) in the data directory')
    .option('--http <port>', 'also serve the HTTP API on this port (default: off)', parsePort)
    .option('--etcd <port>', "also serve etcd's v3 API on this port (default: off)", parsePort)
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    .action(async (name: string | undefined, options) => {
      const { serveRaftServer: serve } = await import('./server.ts');
      await serve({ ...options, name });
    });
  addSettingFlags(serverCommand);
}

function addClientCommand(program: Command): void {
  program
    .command('client')
    .description('start the client server (HTTP gateway)')
    .argument('[port]', 'HTTP port', parsePort, 8000)
    .addOption(configOption())
    .addOption(logFormatOption())
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    // Accepted and ignored, because scripts pass the same flags to `server` and `client`.
    .addOption(dataDirOption().hideHelp())
    .addOption(textRecordsOption().hideHelp())
    .action(async (port: number, options) => {
      const { serveGateway } = await import('./gateway.ts');
      await serveGateway({ ...options, port });
    });
}

function addDevCommand(program: Command): void {
  const devCommand = program
    .command('dev')
    .description('start all configured servers and a gateway on this machine')
    .addOption(configOption())
    .addOption(dataDirOption())
    .addOption(logFormatOption())
    .addOption(machineOption())
    .option('-p, --port <port>', 'HTTP port of the gateway', parsePort, 8000)
    .option(
      '--etcd <port>',
      "serve etcd's v3 API on consecutive ports, one per server (default: off)",
      integerParser(1, 65_535),
    )
    .option('--secure', 'require TLS and tokens; the first run creates the credentials')
    .action(async (options, command: Command) => {
      const { runLocalCluster } = await import('./dev.ts');
      const wasFlagPassed = (name: string): boolean =>
        command.getOptionValueSource(name) !== 'default';
      await runLocalCluster({
        ...options,
        isPortGiven: wasFlagPassed('port'),
        isConfigGiven: wasFlagPassed('config'),
      });
    });
  addSettingFlags(devCommand);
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
