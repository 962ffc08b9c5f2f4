import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseAgeMs } from '../auth/arguments.ts';
import { yesOption } from '../support/accept-loss.ts';
import { configOption, integerParser } from '../support/options.ts';
import { addDamageCommands } from './damage-commands.ts';

/** Registers `put`, `log`, `trim`, `retention`, `stream`, `consumer` and `journal`. */
export function addJournalCommands(program: Command): void {
  program
    .command('put')
    .description('append JSON objects to the journal, in order')
    .argument(
      '[file]',
      'one object, an array of objects or NDJSON; read from stdin if omitted or -',
    )
    .option('--skip <count>', 'leave out the first objects, to resume an import', integerParser(0))
    .option('--stream <name>', 'append to this stream')
    .option(
      '--after <seq>',
      "append only if this is the stream's last entry; 0 for none",
      integerParser(0),
    )
    .addOption(
      new Option(
        '--from-log',
        'read the output of "log --json", and keep its streams and traces',
      ).conflicts(['stream', 'after']),
    )
    .addOption(configOption())
    .action(async (file: string | undefined, options) =>
      (await import('./put.ts')).putEntries(file, options),
    );
  addLogCommand(program);
  addTrimCommands(program);
  addAdminCommands(program);
  addDamageCommands(program);
}

function addLogCommand(program: Command): void {
  program
    .command('log')
    .description('print journal entries with their sequence numbers')
    .option('--from <seq>', 'first sequence number (default: the oldest)', integerParser(1))
    .addOption(
      new Option('-n, --tail <count>', 'start with this many of the newest entries')
        .argParser(integerParser(0))
        .conflicts('from'),
    )
    .addOption(
      new Option(
        '--after <seq>',
        'start after this entry of --stream, and fail if a later one is gone',
      )
        .argParser(integerParser(0))
        .conflicts(['from', 'tail', 'reverse', 'allowTruncated']),
    )
    .option('--allow-truncated', 'continue where entries have been removed, instead of failing')
    .option('--limit <count>', 'stop after this many entries', integerParser(1))
    .option('--stream <name>', 'print only this stream')
    .addOption(
      new Option('--prefix <text>', 'print only the streams that start with this').conflicts(
        'stream',
      ),
    )
    .option('--since <time>', 'start at a time, or a duration ago, such as 2h')
    .addOption(
      new Option('--until <time>', 'end before a time, or a duration ago').conflicts('follow'),
    )
    .addOption(
      new Option('--reverse', 'print the newest entries first').conflicts(['follow', 'tail']),
    )
    .option('-f, --follow', 'keep printing new entries, also across failovers')
    .addOption(configOption())
    .action(async options => (await import('./log.ts')).printLog(options));
}

function parseTrimTarget(text: string, previous: string | undefined): string {
  if (previous !== undefined)
    throw new InvalidArgumentError('Pass it once, and run one trim per name.');
  if (text.startsWith('--'))
    throw new InvalidArgumentError('That is an option; the name is missing.');
  return text;
}

function addTrimCommands(program: Command): void {
  program
    .command('trim')
    .description('delete streams or the oldest journal entries on every server')
    .option('--stream <name>', 'delete only from this stream', parseTrimTarget)
    .addOption(
      new Option('--prefix <text>', 'delete only from the streams that start with this')
        .argParser(parseTrimTarget)
        .conflicts('stream'),
    )
    .option('--dry-run', 'show what would be deleted, and which consumers still need it')
    .option('--before <seq>', 'delete the entries before this sequence number', integerParser(1))
    .addOption(
      new Option('--older-than <duration>', 'delete the entries of at least this age, such as 30d')
        .argParser(parseAgeMs)
        .conflicts('before'),
    )
    .option('--force', 'do not wait for the consumers that have yet to process the entries')
    .addOption(yesOption('it deletes entries of other names, or ones that a rule keeps'))
    .addOption(configOption())
    .action(async options => (await import('./trim.ts')).trimJournal(options));
  const retention = program.command('retention').description('keep streams for a limited time');
  retention
    .command('list')
    .description('list the rules, and the size and the oldest entry of each prefix')
    .addOption(configOption())
    .action(async options => (await import('./retention.ts')).listRules(options));
  retention
    .command('set')
    .description('delete the entries of a prefix when they reach an age or exceed a size')
    .argument('<prefix>', 'the start of the names, such as logs/')
    .argument('<age>', 'a duration, such as 7d', parseAgeMs)
    .option('--max-size <size>', 'also delete the oldest entries beyond this size, such as 10G')
    .addOption(yesOption('existing entries are deleted at once, or that other names match'))
    .addOption(configOption())
    .action(async (prefix: string, ageMs: number, options) =>
      (await import('./retention.ts')).setRule(prefix, ageMs, options),
    );
  retention
    .command('remove')
    .description('remove a rule; one for a shorter prefix or a limit then applies')
    .argument('<prefix>', 'the prefix of the rule')
    .addOption(yesOption('the limit that then applies deletes entries at once'))
    .addOption(configOption())
    .action(async (prefix: string, options) =>
      (await import('./retention.ts')).removeRule(prefix, options),
    );
}

function addAdminCommands(program: Command): void {
  program
    .command('stream')
    .description("inspect the journal's streams")
    .command('list')
    .description('list the streams with the sequence numbers of their last entries')
    .option('--prefix <text>', 'list only the names that start with this')
    .addOption(configOption())
    .action(async options => (await import('./streams.ts')).listStreams(options));
  const consumer = program.command('consumer').description("manage the journal's consumers");
  consumer
    .command('list')
    .description('list the consumers with their positions and lag')
    .addOption(configOption())
    .action(async options => (await import('./consumers.ts')).listConsumers(options));
  consumer
    .command('move')
    .description('set the next entry of a consumer, to skip entries or process them again')
    .argument('<name>', 'the consumer')
    .argument('<position>', 'a sequence number, "oldest" or "end"')
    .addOption(configOption())
    .action(async (name: string, position: string, options) =>
      (await import('./consumers.ts')).moveConsumer(name, position, options),
    );
  consumer
    .command('remove')
    .description('delete the position of a consumer, and stop its processes')
    .argument('<name>', 'the consumer')
    .addOption(configOption())
    .action(async (name: string, options) =>
      (await import('./consumers.ts')).removeConsumer(name, options),
    );
}
