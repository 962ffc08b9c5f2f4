import { type Command, Option } from 'commander';
import { StartupError } from '../../common/errors/startup-error.ts';
import { wholeNumber } from '../support/options.ts';
import { readText } from '../support/read-text.ts';
import { addEvaluateCommands } from './evaluation/commands.ts';

/** Registers `loganalyze`, `simulate`, `bench` and `evaluate`. */
export function addToolCommands(program: Command): void {
  program
    .command('loganalyze')
    .description('who served, who led how often, and what was sent, as the logs of servers tell')
    .argument('<files...>', 'logs, such as data/logs/n0.log')
    .action(async (files: readonly string[]) => {
      const { reportOf } = await import('../../logging/log-report.ts');
      const report = reportOf(files.map(readText).join('\n'));
      if (report === undefined) {
        throw new StartupError(`there is no line of a server in ${files.join(', ')}`);
      }
      process.stdout.write(report);
    });

  program
    .command('simulate')
    .description('run the cluster through simulated misfortunes')
    .option('--seeds <count>', 'how many', wholeNumber(1), 2000)
    .option('--from <seed>', 'the first one', wholeNumber(0), 1)
    .option('--seed <seed>', 'only this one, with everything that happens', wholeNumber(0))
    .action(async options => {
      const { simulate } = await import('./simulate.ts');
      await simulate(options);
    });

  program
    .command('bench')
    .description('measure puts or reads at a running client server')
    .option('--url <url>', 'the client server', 'http://127.0.0.1:8000')
    .option('--clients <count>', 'requests under way at a time', wholeNumber(1, 10_000), 1)
    .option('--entries <count>', 'objects in each put', wholeNumber(1, 100_000), 1)
    .addOption(
      new Option('--read <consistency>', 'read a key instead of putting').choices([
        'lease',
        'quorum',
        'bounded',
        'local',
      ]),
    )
    .option('--seconds <count>', 'how long', wholeNumber(1, 86_400), 10)
    .option('--warmup <seconds>', 'how long before that, unmeasured', wholeNumber(0, 86_400), 2)
    .action(async options => {
      const { bench } = await import('./bench.ts');
      await bench(options);
    });

  addEvaluateCommands(program);
}
