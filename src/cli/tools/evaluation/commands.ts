import { type Command, Option } from 'commander';
import { payloadMaxBytes } from '../../../machines/jobs/job.ts';
import { wholeNumber } from '../../support/options.ts';
import type { Trial } from './evaluate.ts';
import type { Load } from './load.ts';

type Common = {
  readonly servers: number;
  readonly clients: number;
  readonly workers: number;
  readonly rate?: number;
  readonly results: string;
};

const number = (flag: string, text: string, [least, usual, most]: readonly number[]): Option =>
  new Option(`${flag} <count>`, text).argParser(wholeNumber(least ?? 0, most)).default(usual);
const bytes = (flag: string, text: string, usual: number): Option =>
  number(flag, text, [3, usual, payloadMaxBytes]);

const withCommon = (command: Command): Command =>
  command
    .addOption(number('--servers', 'of each cluster', [1, 3, 99]))
    .addOption(number('--clients', 'messages under way at a time', [1, 32, 10_000]))
    .addOption(
      new Option('--rate <count>', 'messages a second instead, whatever comes of them').argParser(
        wholeNumber(1, 1_000_000),
      ),
    )
    .addOption(number('--workers', 'with 10 messages at a time each', [1, 4, 1000]))
    .option('--results <folder>', 'where the report is made', 'results');

/** `gossip-raft evaluate`: two scenarios or more, side by side, each with servers of its own. */
export function addEvaluateCommands(program: Command): void {
  const evaluate = program
    .command('evaluate')
    .description('measure servers of its own, and look for what is lost, doubled or made up');
  const run = async (title: string, options: Common, trials: readonly Trial[]): Promise<void> => {
    const { evaluate } = await import('./evaluate.ts');
    await evaluate({ title, trials, servers: options.servers, results: options.results });
  };
  const loadOf = ({ clients, workers, rate }: Common, messages: number, size: number): Load => ({
    ...{ messages, payloadBytes: size, clients, workers, rate },
  });

  withCommon(evaluate.command('counts').description('few messages against many'))
    .addOption(number('--small', 'messages of the one', [1, 200, 10_000_000]))
    .addOption(number('--large', 'messages of the other', [1, 20_000, 10_000_000]))
    .addOption(bytes('--payload', 'bytes of each', 256))
    .action(({ small, large, payload, ...options }) =>
      run('Few messages, and many', options, [
        { name: `${small} messages`, load: loadOf(options, small, payload) },
        { name: `${large} messages`, load: loadOf(options, large, payload) },
      ]),
    );

  withCommon(evaluate.command('payload').description('small messages against big ones'))
    .addOption(bytes('--small', 'bytes of the one', 16))
    .addOption(bytes('--large', 'bytes of the other', 64 * 1024))
    .addOption(number('--messages', 'of each', [1, 2000, 10_000_000]))
    .action(({ small, large, messages, ...options }) =>
      run('Small messages, and big ones', options, [
        { name: `${small} bytes`, load: loadOf(options, messages, small) },
        { name: `${large} bytes`, load: loadOf(options, messages, large) },
      ]),
    );

  withCommon(evaluate.command('faults').description('quiet times against lossy links and deaths'))
    .addOption(number('--messages', 'of each', [1, 5000, 10_000_000]))
    .addOption(bytes('--payload', 'bytes of each', 256))
    .action(({ messages, payload, ...options }) => {
      const load = loadOf(options, messages, payload);
      return run('Quiet times, and others', options, [
        { name: 'quiet', load },
        { name: 'lossy links', load, environment: { RAFT_UNRELIABLE_RPC: '1' } },
        { name: 'forced elections', load, environment: { RAFT_FORCE_MORE_REELECTION: '1' } },
        { name: 'leader killed every 5 s', load, killEveryMs: 5000 },
      ]);
    });
  addOrchestration(evaluate);
}

const counts =
  (least: number, most: number) =>
  (text: string): readonly number[] =>
    text.split(',').map(wholeNumber(least, most));

function addOrchestration(evaluate: Command): void {
  evaluate
    .command('orchestration')
    .description('services that are deployed at several rates over several gateways')
    .addOption(
      new Option('--rates <list>', 'requests a second, such as 1,10')
        .argParser(counts(1, 1000))
        .default([1, 2, 5, 10], '1,2,5,10'),
    )
    .addOption(
      new Option('--gateways <list>', 'how many servers take them in turn, such as 1,3')
        .argParser(counts(1, 3))
        .default([1, 2, 3], '1,2,3'),
    )
    .addOption(number('--requests', 'of each trial', [1, 100, 5000]))
    .option('--results <folder>', 'where the report is made', 'results')
    .action(async options => {
      const { evaluateOrchestration } = await import('./orchestration.ts');
      await evaluateOrchestration(options);
    });
}
