import type { Command } from 'commander';
import { StartupError } from '../../common/errors/startup-error.ts';
import { configOption, dataOption } from '../support/options.ts';

/** Registers `backup`, `restore`, `recover` and `export`. */
export function addBackupCommands(program: Command): void {
  program
    .command('backup')
    .description('write everything that the cluster holds into one file')
    .argument('<file>', 'the file; it must not be there yet')
    .addOption(configOption())
    .action(async (file: string, options) => {
      const { backup } = await import('./backup.ts');
      await backup(file, options);
    });

  program
    .command('restore')
    .description('make new data directories from a backup, before the servers are started')
    .argument('[file]', 'the backup')
    .option(
      '--from-text <file>',
      'instead: put what a logs.txt tells of into a running, empty store',
    )
    .option('--server <name...>', 'only these servers; all of the configuration otherwise')
    .addOption(configOption())
    .addOption(dataOption())
    .action(async (file: string | undefined, options) => {
      if (options.fromText !== undefined) {
        if (file !== undefined) throw new StartupError('name a backup or --from-text, not both');
        const { restoreText } = await import('./restore-text.ts');
        await restoreText(options.fromText, options);
        return;
      }
      if (file === undefined) throw new StartupError('name the backup: gossip-raft restore FILE');
      const { restoreBackup } = await import('./restore-backup.ts');
      await restoreBackup(file, options);
    });

  program
    .command('recover')
    .description('make a new cluster out of one data directory, when a majority is lost for good')
    .argument('<directory>', 'the data directory of a server, such as data/n2')
    .option('--dry-run', 'say what is there and what may be lost, and change nothing')
    .option('--yes', 'ask nothing')
    .addOption(configOption())
    .action(async (directory: string, options) => {
      const { recover } = await import('./recover.ts');
      await recover(directory, options);
    });

  program
    .command('export')
    .description('write what a data directory holds as lines of JSON, without a cluster')
    .argument('<directory>', 'the data directory of a server, such as data/n2')
    .argument('<file>', 'the file; it must not be there yet')
    .action(async (directory: string, file: string) => {
      const { exportDirectory } = await import('./export-directory.ts');
      await exportDirectory(directory, file);
    });
}
