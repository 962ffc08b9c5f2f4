import type { Command } from 'commander';
import { StartupError } from '../../common/errors/startup-error.ts';
import { parseAgeMs } from '../auth/arguments.ts';
import { configOption, dataDirOption, machineOption } from '../support/options.ts';

/** Registers `backup`, `restore`, `recover` and `export`. */
export function addBackupCommands(program: Command): void {
  program
    .command('backup')
    .description('write a backup of a running cluster to a file')
    .argument('<file>', 'backup file to create, which must not exist, or - for standard output')
    .option(
      '--max-age <duration>',
      'report the backup as overdue at this age, such as 2h or 8d, or "off" (default: the last setting, at first 26h)',
      text => (text === 'off' ? 0 : parseAgeMs(text)),
    )
    .addOption(configOption())
    .action(async (file: string, options) => {
      const { createBackup: backup } = await import('./backup.ts');
      await backup(file, options);
    });

  program
    .command('restore')
    .description('create the data directories of a new cluster from a backup')
    .argument(
      '[file]',
      'backup file, or - for standard input; restore it before starting the servers',
    )
    .option('--from-text <file>', 'replay a logs.txt into a running, empty cluster instead')
    .option('--server <name...>', 'restore only these servers (default: all configured servers)')
    .addOption(configOption())
    .addOption(dataDirOption())
    .action(async (file: string | undefined, options, command: Command) => {
      if (options.fromText !== undefined) {
        if (file !== undefined)
          throw new StartupError('pass either a backup file or --from-text, not both');
        const { restoreText } = await import('./restore-text.ts');
        await restoreText(options.fromText, options);
        return;
      }
      if (file === undefined)
        throw new StartupError('missing backup file; usage: gossip-raft restore FILE');
      if (command.getOptionValueSource('url') === 'cli')
        throw new StartupError(
          'a backup is restored to local directories; use --config, not --url',
        );
      const { restoreBackup } = await import('./restore-backup.ts');
      await restoreBackup(file, options);
    });

  program
    .command('recover')
    .description('create a new cluster from one data directory after a permanent loss of quorum')
    .argument('<directory>', 'data directory of a stopped server, such as data/n2')
    .option('--dry-run', 'report the contents and possible data loss without changing anything')
    .option('--yes', 'skip the confirmation prompt')
    .addOption(machineOption())
    .addOption(configOption())
    .action(async (directory: string, options) => {
      const { recover } = await import('./recover.ts');
      await recover(directory, options);
    });

  program
    .command('export')
    .description('export the keys, machines and journal entries of a data directory as JSON Lines')
    .argument('<directory>', 'data directory of a stopped server, such as data/n2')
    .argument('<file>', 'output file to create; must not exist')
    .addOption(machineOption())
    .action(async (directory: string, file: string, options) => {
      const { exportDirectory } = await import('./export-directory.ts');
      await exportDirectory(directory, file, options);
    });
}
