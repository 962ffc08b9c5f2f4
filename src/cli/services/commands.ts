import type { Command } from 'commander';
import { configOption, wholeNumber } from '../support/options.ts';

/** The words of the command line for services, and for the servers that run them. */
export function addServiceCommands(program: Command): void {
  program
    .command('deploy')
    .description('run services as a file says; prints where each goes')
    .argument('<file>', 'a compose file, as YAML or JSON')
    .option('--name <name>', 'of a deployment whose file does not say it; else that of the file')
    .option('--plan', 'only say what would happen')
    .addOption(configOption())
    .action(async (file: string, options) => {
      const { deploy } = await import('./services.ts');
      await deploy(file, options);
    });
  const service = program.command('service').description('what runs on the servers');
  addServiceViews(service);
  addServiceChanges(service);
  addNode(program.command('node').description('servers as places for services'));
}

function addServiceViews(service: Command): void {
  service
    .command('list')
    .description('deployment, service, instance, server, state')
    .addOption(configOption())
    .action(async options => (await import('./services.ts')).listServices(options));
  service
    .command('show')
    .description('the instances of a deployment, and why each is where it is')
    .argument('<deployment>')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./services.ts')).showService(name, options),
    );
  service
    .command('logs')
    .description('what the instances of a deployment have written, also those that are gone')
    .argument('<deployment>')
    .argument('[service]')
    .option('-i, --instance <name>', 'only this one')
    .option('-f, --follow', 'go on with what comes')
    .option('-n, --tail <lines>', 'of each instance', wholeNumber(0, 10_000), 100)
    .addOption(configOption())
    .action(async (name: string, one: string | undefined, options) =>
      (await import('./services.ts')).showLogs(name, one, options),
    );
}

function addServiceChanges(service: Command): void {
  service
    .command('scale')
    .description('run more of a service, or fewer')
    .argument('<deployment>')
    .argument('<service>')
    .argument('<replicas>', 'how many', wholeNumber(0, 1000))
    .addOption(configOption())
    .action(async (name: string, one: string, replicas: number, options) => {
      const { scaleService } = await import('./services.ts');
      await scaleService({ name, service: one, replicas }, options);
    });
  service
    .command('move')
    .description('move an instance without a gap')
    .argument('<instance>', 'its name')
    .argument('[server]', 'the best one when not given')
    .addOption(configOption())
    .action(async (instance: string, to: string | undefined, options) =>
      (await import('./services.ts')).moveService(instance, to, options),
    );
  service
    .command('restart')
    .description('put new instances in the place of all, one after the other')
    .argument('<deployment>')
    .argument('[service]')
    .addOption(configOption())
    .action(async (name: string, one: string | undefined, options) =>
      (await import('./services.ts')).restartServices(name, one, options),
    );
  service
    .command('remove')
    .description('end all services of a deployment')
    .argument('<deployment>')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./services.ts')).removeServices(name, options),
    );
}

const marks = {
  drain: ['draining', 'move everything away from a server'],
  cordon: ['cordoned', 'let nothing new onto a server'],
  uncordon: ['open', 'let services onto a server again'],
} as const;

function addNode(node: Command): void {
  node
    .command('list')
    .description('servers, with their load and what they can run')
    .addOption(configOption())
    .action(async options => (await import('./services.ts')).listNodes(options));
  for (const [word, [as, description]] of Object.entries(marks)) {
    node
      .command(word)
      .description(description)
      .argument('<server>')
      .addOption(configOption())
      .action(async (name: string, options) =>
        (await import('./services.ts')).markNode(name, as, options),
      );
  }
}
