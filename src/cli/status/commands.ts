import type { Command } from 'commander';
import { configOption } from '../support/options.ts';

/** Registers `status` and `doctor`. */
export function addStatusCommands(program: Command): void {
  program
    .command('status')
    .description(
      'show health, roles and replication; exit with code 1 if the cluster is unavailable',
    )
    .addOption(configOption())
    .action(async options => (await import('./status.ts')).showStatus(options));
  program
    .command('doctor')
    .description('find problems and say how to fix them; exit with code 1 if there is any')
    .addOption(configOption())
    .action(async options => (await import('./doctor.ts')).runDoctor(options));
}
