import { type Command, Option } from 'commander';
import { configOption, wholeNumber } from '../support/options.ts';

/** Registers `kv`, `lock` and `lease`. */
export function addKvCommands(program: Command): void {
  program
    .command('kv')
    .description('read and write keys; without a command, at a prompt; kv HELP explains them all')
    .argument('[words...]', 'one command, such as SET greeting "hello world"')
    // Those of the commands, which have them at the prompt, too.
    .allowUnknownOption()
    .addOption(configOption())
    .action(async (words: string[], options) => {
      const { kv } = await import('./kv.ts');
      await kv(words, options);
    });

  program
    .command('lock')
    .description('run a command while a lock is held; its token is in LOCK_TOKEN')
    .argument('<name>', 'the name of the lock')
    .argument('<command...>', 'what to run, behind --')
    .addOption(configOption())
    .addOption(
      new Option('--ttl <seconds>', 'a holder that is silent for so long has lost it')
        .argParser(wholeNumber(1, 86_400))
        .default(10),
    )
    .addOption(
      new Option('--wait <seconds>', 'wait in line for so long')
        .argParser(wholeNumber(0, 86_400))
        .default(0),
    )
    .action(async (name: string, words: string[], options) => {
      const { lock } = await import('./lock.ts');
      await lock(name, words, options);
    });

  addLeaseCommands(program);
}

function addLeaseCommands(program: Command): void {
  const lease = program.command('lease').description('what keys and locks hang on');
  lease
    .command('grant')
    .description('grant a lease; prints its number')
    .argument(
      '<seconds>',
      'it ends when it is not kept alive for so long',
      wholeNumber(1, 31_536_000),
    )
    .addOption(configOption())
    .action(async (seconds: number, options) => {
      const { grantLease } = await import('./lease.ts');
      await grantLease(seconds, options);
    });
  lease
    .command('keep-alive')
    .description('keep leases alive until it is interrupted, or one of them is over')
    .argument('<leases...>', 'their numbers', leaseNumbers)
    .option('--once', 'once, and no longer')
    .addOption(configOption())
    .action(async (leases: readonly number[], options) => {
      const { keepLeases } = await import('./lease.ts');
      await keepLeases(leases, options);
    });
  lease
    .command('show')
    .description('what a lease has left, and the keys and locks that hang on it')
    .argument('<lease>', 'its number', wholeNumber(1))
    .addOption(configOption())
    .action(async (number: number, options) => {
      const { showLease } = await import('./lease.ts');
      await showLease(number, options);
    });
  lease
    .command('list')
    .description('all leases that are alive')
    .addOption(configOption())
    .action(async options => {
      const { listLeases } = await import('./lease.ts');
      await listLeases(options);
    });
  lease
    .command('revoke')
    .description('end leases, with what hangs on them; prints how many were not over yet')
    .argument('<leases...>', 'their numbers', leaseNumbers)
    .addOption(configOption())
    .action(async (leases: readonly number[], options) => {
      const { revokeLeases } = await import('./lease.ts');
      await revokeLeases(leases, options);
    });
}

const leaseNumbers = (text: string, before: readonly number[] = []): readonly number[] => [
  ...before,
  wholeNumber(1)(text),
];
