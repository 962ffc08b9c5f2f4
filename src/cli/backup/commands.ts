import { type Command, Option } from 'commander';
import { isTarget } from '../../backup/stores/open-store.ts';
import { assert } from '../../common/assert.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { parseAgeMs } from '../auth/arguments.ts';
import { configOption, dataDirOption, integerParser, machineOption } from '../support/options.ts';
import type { RestoreOptions } from './restore-backup.ts';

/** Registers `backup`, `restore`, `recover`, `export` and `journal repair`. */
export function addBackupCommands(program: Command): void {
  addBackupCommand(program);
  addRestoreCommand(program);
  addDirectoryCommands(program);
  addRepairCommand(program);
}

function addBackupCommand(program: Command): void {
  program
    .command('backup')
    .description('write a backup of a running cluster to a file, a folder or S3')
    .argument(
      '<file>',
      'new backup file, - for standard output, or a target to update: FOLDER/ or s3://BUCKET/PREFIX/',
    )
    .option('--follow', 'keep the target at most 10 s behind the cluster')
    .option(
      '--keep <duration>',
      'delete from the target what no point of this period needs, such as 7d (default: delete nothing)',
      parseAgeMs,
    )
    .option(
      '--max-age <duration>',
      'report this kind of backup as overdue at this age, such as 2h or 8d, or "off" (default: the last setting, at first 26h; with --follow, 5m)',
      text => (text === 'off' ? 0 : parseAgeMs(text)),
    )
    .option(
      '--allow-journal-loss',
      'write a file without the journal entries that no server can read, and name them',
    )
    .addOption(configOption())
    .action(async (file: string, options) => {
      if (isTarget(file)) {
        const { backUpToTarget } = await import('./backup-target.ts');
        return backUpToTarget(file, options);
      }
      refuseTargetFlags({ follow: options.follow, keep: options.keep });
      const { createBackup: backup } = await import('./backup.ts');
      await backup(file, options);
    });
}

function addRestoreCommand(program: Command): void {
  program
    .command('restore')
    .description('create the data directories of a new cluster from a backup')
    .argument(
      '[file]',
      'backup file, - for standard input, FOLDER/ or s3://BUCKET/PREFIX/; restore it before starting the servers',
    )
    .option(
      '--at <time>',
      'restore a target as of this time, or a duration ago (default: the newest)',
    )
    .addOption(
      new Option('--index <index>', 'restore a target as of this log entry')
        .argParser(integerParser(1))
        .conflicts('at'),
    )
    .addOption(
      new Option('--out <file>', 'write that point to a backup file instead').conflicts('server'),
    )
    .addOption(
      new Option('--dry-run', 'list the ranges that a target can restore, and verify it').conflicts(
        ['at', 'index', 'out', 'server'],
      ),
    )
    .addOption(
      new Option('--list', "print a target's operations with their log index and time").conflicts([
        'at',
        'index',
        'out',
        'server',
        'dryRun',
      ]),
    )
    .option('--since <time>', 'start --list at a time, or a duration ago, such as 2h')
    .option('--until <time>', 'end --list before a time, or a duration ago')
    .addOption(
      new Option(
        '--allow-journal-loss',
        'restore a target without its damaged journal entries, and name them',
      ).conflicts(['dryRun', 'list']),
    )
    .addOption(machineOption())
    .option('--from-text <file>', 'replay a logs.txt into a running, empty cluster instead')
    .option('--server <name...>', 'restore only these servers (default: all configured servers)')
    .addOption(configOption())
    .addOption(dataDirOption())
    .action(restore);
}

async function restore(
  file: string | undefined,
  options: RestoreOptions & { readonly fromText?: string },
  command: Command,
): Promise<void> {
  checkRestoreFlags(file, command);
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
    throw new StartupError('a backup is restored to local directories; use --config, not --url');
  if (isTarget(file)) {
    const { restoreTarget } = await import('./restore-target.ts');
    return restoreTarget(file, options);
  }
  const { restoreBackup } = await import('./restore-backup.ts');
  await restoreBackup(file, options);
}

function checkRestoreFlags(file: string | undefined, command: Command): void {
  const { at, index, out, dryRun, machine, list, since, until, allowJournalLoss } = command.opts();
  if (!isTarget(file ?? ''))
    refuseTargetFlags({
      at,
      index,
      out,
      machine,
      list,
      'dry-run': dryRun,
      'allow-journal-loss': allowJournalLoss,
    });
  if ((since ?? until) !== undefined && list === undefined)
    throw new StartupError('--since and --until need --list; to restore a time, pass --at');
  if ((out ?? dryRun ?? list) !== undefined && command.getOptionValueSource('dataDir') === 'cli')
    throw new StartupError(
      '--list, --out and --dry-run create no directories; leave out --data-dir',
    );
}

function refuseTargetFlags(values: Readonly<Record<string, unknown>>): void {
  const flag = Object.keys(values).find(name => values[name] !== undefined);
  if (flag === undefined) return;
  throw new StartupError(
    `--${flag} needs a continuous backup; pass a folder with a final slash, or s3://BUCKET/PREFIX/`,
  );
}

function addRepairCommand(program: Command): void {
  const journal = program.commands.find(command => command.name() === 'journal');
  assert(journal !== undefined, 'the commands of the journal are registered first');
  journal
    .command('repair')
    .description('fill the entries that no server can read from a backup')
    .option('--from <backup>', 'backup file, - for standard input, FOLDER/ or s3://BUCKET/PREFIX/')
    .option('--dry-run', 'show what the backup can fill, without changing anything')
    .addOption(configOption())
    .allowExcessArguments()
    .action(async (options, { args }: Command) => {
      // Unlike `restore`, this command takes no argument.
      if (options.from === undefined || args.length > 0)
        throw new StartupError(
          'name the backup with --from: gossip-raft journal repair --from BACKUP',
        );
      await (await import('./repair-journal.ts')).repairJournal(options);
    });
}

function addDirectoryCommands(program: Command): void {
  program
    .command('recover')
    .description('create a new cluster from one data directory after a permanent loss of quorum')
    .argument('<directory>', 'data directory of a stopped server, such as data/n2')
    .option('--dry-run', 'report the contents and possible data loss without changing anything')
    .option('--allow-journal-loss', 'recover without the journal entries that cannot be read')
    .option('--declare-lost', 'record trimmed journal entries as lost if the log lacks their trims')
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
