import { type Command, Option } from 'commander';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readAsciiFile } from '../../common/platform/read-file.ts';
import { jsonOption } from '../support/cluster-options.ts';
import { addAccessOptions, integerParser } from '../support/options.ts';
import { addEvaluateCommands } from './evaluation/commands.ts';

/** Registers `loganalyze`, `simulate`, `bench` and `evaluate`. */
export function addToolCommands(program: Command): void {
  program
    .command('loganalyze')
    .description('summarize servers, elections and message counts from server logs')
    .argument('<files...>', 'server log files, such as data/logs/n0.log')
    .action(async (files: readonly string[]) => {
      const { buildLogReport } = await import('../../logging/log-report.ts');
      const report = buildLogReport(files.map(file => readAsciiFile(file)).join('\n'));
      if (report === undefined) {
        throw new StartupError(`no server log lines found in ${files.join(', ')}`);
      }
      process.stdout.write(report);
    });

  program
    .command('simulate')
    .description('run deterministic cluster simulations with injected faults')
    .option('--seeds <count>', 'number of seeds to run', integerParser(1), 2000)
    .option('--from <seed>', 'first seed', integerParser(0), 1)
    .option('--seed <seed>', 'run only this seed and print a full trace', integerParser(0))
    .action(async options => {
      const { simulate } = await import('./simulate.ts');
      await simulate(options);
    });

  addBenchCommand(program);
  addEvaluateCommands(program);
}

function addBenchCommand(program: Command): void {
  const command = program
    .command('bench')
    .description('measure the throughput and latency of a running gateway')
    .addOption(
      new Option('--url <url>', 'gateway URL')
        .env('GOSSIP_RAFT_URL')
        .default('http://127.0.0.1:8000'),
    )
    .addOption(jsonOption())
    .option('--clients <count>', 'number of concurrent requests', integerParser(1, 10_000), 1)
    .option('--entries <count>', 'journal entries per write request', integerParser(1, 100_000), 1)
    .addOption(
      new Option(
        '--read <consistency>',
        'measure reads at this consistency level instead of writes',
      ).choices(['lease', 'quorum', 'bounded', 'local']),
    )
    .option(
      '--seconds <count>',
      'duration of the measurement in seconds',
      integerParser(1, 86_400),
      10,
    )
    .option(
      '--warmup <seconds>',
      'warm-up time before the measurement',
      integerParser(0, 86_400),
      2,
    )
    .action(async options => {
      const { bench } = await import('./bench.ts');
      await bench(options);
    });
  addAccessOptions(command, () => new Option('--ca <file>', 'CA certificates to trust for HTTPS'));
}
