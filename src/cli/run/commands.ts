import type { Command } from 'commander';
import {
  allowedHostsOption,
  configOption,
  dataOption,
  formatOption,
  hostOption,
  recordsOption,
  unlistedAddressOption,
  wholeNumber,
  withSettings,
} from '../support/options.ts';

const portNumber = wholeNumber(0, 65_535);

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
    .description('start one server')
    .argument('[name]', 'its name in the configuration, such as n0')
    .addOption(configOption())
    .addOption(dataOption())
    .addOption(formatOption())
    .addOption(recordsOption())
    .addOption(unlistedAddressOption())
    .option('--sqlite', 'keep raft.db in its folder: the log, the jobs and the queues, for sqlite3')
    .option(
      '--http <port>',
      'open an HTTP door for people, too, as the client server is',
      portNumber,
    )
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    .action(async (name: string | undefined, options) => {
      const { serve } = await import('./server.ts');
      await serve({ ...options, name });
    });
  withSettings(server);
}

function addClientCommand(program: Command): void {
  program
    .command('client')
    .description('start the client server: HTTP in front of the cluster')
    .argument('[port]', 'its port', portNumber, 8000)
    .addOption(configOption())
    .addOption(formatOption())
    .addOption(hostOption())
    .addOption(allowedHostsOption())
    // The scripts pass the same flags to both; these mean nothing here.
    .addOption(dataOption().hideHelp())
    .addOption(recordsOption().hideHelp())
    .action(async (port: number, options) => {
      const { serveClient } = await import('./gateway.ts');
      await serveClient({ ...options, port });
    });
}

function addDevCommand(program: Command): void {
  const dev = program
    .command('dev')
    .description('start all servers of the configuration and the client server, here')
    .addOption(configOption())
    .addOption(dataOption())
    .addOption(formatOption())
    .option('-p, --port <port>', 'port of the client server', portNumber, 8000)
    .action(async (options, command: Command) => {
      const { runLocalCluster } = await import('./dev.ts');
      const isGiven = (name: string): boolean => command.getOptionValueSource(name) !== 'default';
      await runLocalCluster({
        ...options,
        isPortGiven: isGiven('port'),
        isConfigGiven: isGiven('config'),
      });
    });
  withSettings(dev);
}

function addInternalCommands(program: Command): void {
  program
    .command('agent', { hidden: true })
    .description('run the services of a server, which starts it')
    .argument('<name>', 'the name of that server')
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
