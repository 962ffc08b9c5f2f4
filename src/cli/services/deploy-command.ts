import { type Command, Option } from 'commander';
import { yesOption } from '../support/accept-loss.ts';
import { collect, configOption } from '../support/options.ts';
import { addWaitOptions } from './wait-options.ts';

export function addDeployCommand(program: Command): void {
  const command = program
    .command('deploy')
    .description('deploy the services of a Compose project and print their placement')
    .argument('[file]', 'Compose file, or its folder (default: the current folder)')
    .argument('[overrides...]', 'further Compose files to merge into it')
    .option('-f, --file <file>', 'another way to name a Compose file; can be repeated', collect)
    .option('--name <name>', 'deployment name (default: from the file or its folder)')
    .option('--profile <name>', 'also deploy the services of a profile; can be repeated', collect)
    .option(
      '--env-file <file>',
      'read variables from this file instead of .env; can be repeated',
      collect,
    )
    .option(
      '--project-directory <folder>',
      'base of relative paths (default: folder of the first file)',
    )
    .option(
      '--overwrite <path>',
      'replace the files at this container path with yours, even if the service has changed them; can be repeated',
      collect,
    )
    .addOption(
      yesOption(
        'it replaces another project of the same name, or removes the services of an inactive profile',
      ),
    )
    .option('--plan', 'print the planned changes without applying them')
    .addOption(
      new Option(
        '--check',
        'validate without a cluster, and print what the servers must allow',
      ).conflicts('plan'),
    );
  addWaitOptions(command)
    .addOption(configOption())
    .action(async (file: string | undefined, overrides: string[], options) => {
      const { deploy } = await import('./deploy.ts');
      await deploy(file === undefined ? [] : [file, ...overrides], options);
    });
}
