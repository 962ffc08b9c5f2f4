import { type Command, Option } from 'commander';
import { parseAgeMs } from '../auth/arguments.ts';
import { configOption, integerParser } from '../support/options.ts';

/** Registers `put`, `log` and `trim`. */
export function addJournalCommands(program: Command): void {
  program
    .command('put')
    .description('append JSON objects to the journal, in order')
    .argument(
      '[file]',
      'one object, an array of objects or NDJSON; read from stdin if omitted or -',
    )
    .option('--skip <count>', 'leave out the first objects, to resume an import', integerParser(0))
    .addOption(configOption())
    .action(async (file: string | undefined, options) =>
      (await import('./put.ts')).putEntries(file, options),
    );
  program
    .command('log')
    .description('print journal entries with their sequence numbers')
    .option('--from <seq>', 'first sequence number (default: the oldest)', integerParser(1))
    .addOption(
      new Option('-n, --tail <count>', 'start with this many of the newest entries')
        .argParser(integerParser(0))
        .conflicts('from'),
    )
    .option('--limit <count>', 'stop after this many entries', integerParser(1))
    .option('-f, --follow', 'keep printing new entries, also across failovers')
    .addOption(configOption())
    .action(async options => (await import('./log.ts')).printLog(options));
  program
    .command('trim')
    .description('delete the oldest journal entries on every server')
    .option('--before <seq>', 'delete the entries before this sequence number', integerParser(1))
    .addOption(
      new Option('--older-than <duration>', 'delete the entries of at least this age, such as 30d')
        .argParser(parseAgeMs)
        .conflicts('before'),
    )
    .addOption(configOption())
    .action(async options => (await import('./trim.ts')).trimJournal(options));
}
