import type { Command } from 'commander';
import { configOption, integerParser } from '../support/options.ts';
import { addDeployCommand } from './deploy-command.ts';
import { addVolumeCommands } from './volume-commands.ts';
import { addWaitOptions } from './wait-options.ts';

/** Registers `deploy`, `service`, `volume` and `node`. */
export function addServiceCommands(program: Command): void {
  addDeployCommand(program);
  const service = program.command('service').description('inspect and manage deployed services');
  addInspectCommands(service);
  addUpdateCommands(service);
  addExecCommand(service);
  addVolumeCommands(program);
  addNodeCommands(
    program.command('node').description('list, cordon and drain the servers that run services'),
  );
}

function addInspectCommands(service: Command): void {
  service
    .command('list')
    .description('list instances with their deployment, service, ID, server and state')
    .addOption(configOption())
    .action(async options => (await import('./services.ts')).listServices(options));
  service
    .command('show')
    .description('show the instances and recent placement decisions of a deployment')
    .argument('<deployment>', 'deployment name')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./services.ts')).showService(name, options),
    );
  service
    .command('logs')
    .description('print the logs of a deployment, including those of stopped instances')
    .argument('<deployment>', 'deployment name')
    .argument('[service]', 'service name (default: all services)')
    .option('-i, --instance <name>', 'show only this instance')
    .option('-f, --follow', 'keep streaming new output')
    .option(
      '-n, --tail <lines>',
      'number of recent lines per instance (default: 100, or 10000 with --since)',
      integerParser(0, 10_000),
    )
    .option('-t, --timestamps', 'start each line with its time, service and instance')
    .option('--since <time>', 'show lines from this time on, such as 10m or 2027-01-31T14:00')
    .option('--until <time>', 'show lines up to this time')
    .addOption(configOption())
    .action(async (name: string, serviceName: string | undefined, options) =>
      (await import('./logs.ts')).showLogs(name, serviceName, options),
    );
}

function addUpdateCommands(service: Command): void {
  service
    .command('scale')
    .description('set the number of replicas of a service')
    .argument('<deployment>', 'deployment name')
    .argument('<service>', 'service name')
    .argument('<replicas>', 'number of replicas, 0 to 1000', integerParser(0, 1000))
    .addOption(configOption())
    .action(async (name: string, serviceName: string, replicas: number, options) => {
      const { scaleService } = await import('./services.ts');
      await scaleService({ name, service: serviceName, replicas }, options);
    });
  service
    .command('move')
    .description('move an instance and its volumes to another server')
    .argument('<instance>', 'instance ID, as shown by "service list"')
    .argument('[server]', 'target server (default: chosen by the scheduler)')
    .option('--empty-volumes', 'start on empty volumes and leave the data behind')
    .addOption(configOption())
    .action(async (instance: string, to: string | undefined, options) =>
      (await import('./services.ts')).moveService(instance, to, options),
    );
  addRolloutCommands(service);
  service
    .command('remove')
    .description('stop and remove all services of a deployment, and keep its volumes')
    .argument('<deployment>', 'deployment name')
    .option('--volumes', 'also delete its volumes with their data')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./removal.ts')).removeServices(name, options),
    );
}

function addRolloutCommands(service: Command): void {
  addWaitOptions(service.command('restart'))
    .description('restart the instances of a deployment or service one at a time')
    .argument('<deployment>', 'deployment name')
    .argument('[service]', 'service name (default: all services)')
    .option('--update-images', 'use the images that the tags name now, as a new release')
    .addOption(configOption())
    .action(async (name: string, serviceName: string | undefined, options) =>
      (await import('./services.ts')).restartServices(name, serviceName, options),
    );
  addWaitOptions(service.command('rollback'))
    .description('return a deployment to the file that was deployed before the current one')
    .argument('<deployment>', 'deployment name')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./services.ts')).rollBackServices(name, options),
    );
}

function addExecCommand(service: Command): void {
  const { outputError } = service.configureOutput();
  const addHint = (text: string): string =>
    text.includes('unknown option') ? `${text}(put "--" before the program)` : text;
  service
    .command('exec')
    .configureOutput({ outputError: (text, write) => outputError?.(addHint(text), write) })
    .description('run a command in an instance of a service, and exit with its code')
    .argument('<deployment>', 'deployment name')
    .argument('<service>', 'service name')
    .argument('<command...>', 'program and arguments, after "--"')
    .option('--instance <name>', 'instance to use (default: the first healthy replica)')
    .option('-T, --no-tty', 'do not give the command a terminal')
    .addOption(configOption())
    .action(async (deployment: string, serviceName: string, command: string[], options) => {
      const { execInService } = await import('./exec.ts');
      await execInService({ deployment, service: serviceName }, command, options);
    });
}

const nodeActions = {
  drain: ['draining', 'move all instances and volumes off a server'],
  cordon: ['cordoned', 'stop placing new instances on a server'],
  uncordon: ['open', 'allow new instances on a cordoned or drained server'],
} as const;

function addNodeCommands(node: Command): void {
  node
    .command('list')
    .description('list servers with their status, load level and drivers')
    .addOption(configOption())
    .action(async options => (await import('./services.ts')).listNodes(options));
  for (const [action, [nodeState, description]] of Object.entries(nodeActions)) {
    node
      .command(action)
      .description(description)
      .argument('<server>', 'server name')
      .addOption(configOption())
      .action(async (name: string, options) =>
        (await import('./services.ts')).setNodeState(name, nodeState, options),
      );
  }
}
