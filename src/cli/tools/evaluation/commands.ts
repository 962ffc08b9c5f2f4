import { type Command, Option } from 'commander';
import { payloadMaxBytes } from '../../../machines/jobs/job.ts';
import { integerParser } from '../../support/options.ts';
import type { Trial } from './evaluate.ts';
import type { TrialLoad } from './load.ts';

type CommonOptions = {
  readonly servers: number;
  readonly clients: number;
  readonly workers: number;
  readonly rate?: number;
  readonly results: string;
};

const integerOption = (
  flag: string,
  text: string,
  [min, defaultValue, max]: readonly number[],
): Option =>
  new Option(`${flag} <count>`, text).argParser(integerParser(min ?? 0, max)).default(defaultValue);
const payloadSizeOption = (flag: string, text: string, defaultValue: number): Option =>
  integerOption(flag, text, [3, defaultValue, payloadMaxBytes]);

const addCommonOptions = (command: Command): Command =>
  command
    .addOption(integerOption('--servers', 'servers per cluster', [1, 3, 99]))
    .addOption(integerOption('--clients', 'number of concurrent submissions', [1, 32, 10_000]))
    .addOption(
      new Option(
        '--rate <count>',
        'submit this many jobs per second instead of using --clients',
      ).argParser(integerParser(1, 1_000_000)),
    )
    .addOption(
      integerOption('--workers', 'number of workers, each running 10 jobs at once', [1, 4, 1000]),
    )
    .option('--results <dir>', 'directory for the report', 'results');

/** Registers `evaluate`. Each subcommand compares scenarios, using a fresh cluster for each. */
export function addEvaluateCommands(program: Command): void {
  const evaluate = program
    .command('evaluate')
    .description('benchmark temporary local clusters and check for lost or duplicated work');
  const runEvaluation = async (
    title: string,
    options: CommonOptions,
    trials: readonly Trial[],
  ): Promise<void> => {
    const { evaluate } = await import('./evaluate.ts');
    await evaluate({ title, trials, servers: options.servers, results: options.results });
  };
  const toLoad = (
    { clients, workers, rate }: CommonOptions,
    messages: number,
    size: number,
  ): TrialLoad => ({
    messages,
    payloadBytes: size,
    clients,
    workers,
    rate,
  });

  addCommonOptions(
    evaluate.command('counts').description('compare a small and a large number of jobs'),
  )
    .addOption(integerOption('--small', 'number of jobs in the small trial', [1, 200, 10_000_000]))
    .addOption(
      integerOption('--large', 'number of jobs in the large trial', [1, 20_000, 10_000_000]),
    )
    .addOption(payloadSizeOption('--payload', 'payload size in bytes', 256))
    .action(({ small, large, payload, ...options }) =>
      runEvaluation('Small and large message counts', options, [
        { name: `${small} messages`, load: toLoad(options, small, payload) },
        { name: `${large} messages`, load: toLoad(options, large, payload) },
      ]),
    );

  addCommonOptions(evaluate.command('payload').description('compare small and large payloads'))
    .addOption(payloadSizeOption('--small', 'small payload size in bytes', 16))
    .addOption(payloadSizeOption('--large', 'large payload size in bytes', 64 * 1024))
    .addOption(integerOption('--messages', 'number of jobs per trial', [1, 2000, 10_000_000]))
    .action(({ small, large, messages, ...options }) =>
      runEvaluation('Small and large payloads', options, [
        { name: `${small} bytes`, load: toLoad(options, messages, small) },
        { name: `${large} bytes`, load: toLoad(options, messages, large) },
      ]),
    );

  addCommonOptions(
    evaluate.command('faults').description('compare runs with and without injected faults'),
  )
    .addOption(integerOption('--messages', 'number of jobs per trial', [1, 5000, 10_000_000]))
    .addOption(payloadSizeOption('--payload', 'payload size in bytes', 256))
    .action(({ messages, payload, ...options }) => {
      const load = toLoad(options, messages, payload);
      return runEvaluation('With and without injected faults', options, [
        { name: 'quiet', load },
        { name: 'lossy links', load, environment: { RAFT_UNRELIABLE_RPC: '1' } },
        { name: 'forced elections', load, environment: { RAFT_FORCE_MORE_REELECTION: '1' } },
        { name: 'leader killed every 5 s', load, killEveryMs: 5000 },
      ]);
    });
  addOrchestrationCommand(evaluate);
}

const integerListParser =
  (min: number, max: number) =>
  (text: string): readonly number[] =>
    text.split(',').map(integerParser(min, max));

function addOrchestrationCommand(evaluate: Command): void {
  evaluate
    .command('orchestration')
    .description('measure service deployments at several request rates and gateway counts')
    .addOption(
      new Option('--rates <list>', 'comma-separated rates in requests per second')
        .argParser(integerListParser(1, 1000))
        .default([1, 2, 5, 10], '1,2,5,10'),
    )
    .addOption(
      new Option('--gateways <list>', 'comma-separated gateway counts, each 1 to 3')
        .argParser(integerListParser(1, 3))
        .default([1, 2, 3], '1,2,3'),
    )
    .addOption(integerOption('--requests', 'deployment requests per trial', [1, 100, 5000]))
    .option('--results <dir>', 'directory for the report', 'results')
    .action(async options => {
      const { evaluateOrchestration } = await import('./orchestration.ts');
      await evaluateOrchestration(options);
    });
}
