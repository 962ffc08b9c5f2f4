import { type Command, Option } from 'commander';
import { configOption, integerParser } from '../support/options.ts';

/** Registers `kv`, `lock` and `lease`. */
export function addKvCommands(program: Command): void {
  program
    .command('kv')
    .description('read and write keys; "kv HELP" lists the commands')
    .argument(
      '[command...]',
      'command, such as SET greeting "hello world" (default: open a prompt)',
    )
    // Each kv command parses its own flags, so that they also work at the prompt.
    .allowUnknownOption()
    .addOption(configOption())
    .action(async (args: string[], options) => {
      const { runKv } = await import('./kv.ts');
      await runKv(args, options);
    });

  program
    .command('lock')
    .description('run a command while holding a lock, with the fencing token in LOCK_TOKEN')
    .argument('<name>', 'lock name')
    .argument('<command...>', 'command and arguments, after --')
    .addOption(configOption())
    .addOption(
      new Option('--ttl <seconds>', 'time after which the lock expires unless it is renewed')
        .argParser(integerParser(1, 86_400))
        .default(10),
    )
    .addOption(
      new Option('--wait <seconds>', 'maximum time to wait for the lock')
        .argParser(integerParser(0, 86_400))
        .default(0),
    )
    .action(async (name: string, args: string[], options) => {
      const { runWithLock } = await import('./lock.ts');
      await runWithLock(name, args, options);
    });

  addLeaseCommands(program);
}

function addLeaseCommands(program: Command): void {
  const lease = program.command('lease').description('grant, inspect and revoke leases');
  lease
    .command('grant')
    .description('grant a lease and print its ID')
    .argument('<seconds>', 'time to live (TTL) in seconds', integerParser(1, 31_536_000))
    .addOption(configOption())
    .action(async (seconds: number, options) => {
      const { grantLease } = await import('./lease.ts');
      await grantLease(seconds, options);
    });
  lease
    .command('keep-alive')
    .description('renew leases until interrupted or until one of them ends')
    .argument('<leases...>', 'lease IDs', collectLeaseIds)
    .option('--once', 'renew once and exit')
    .addOption(configOption())
    .action(async (leases: readonly number[], options) => {
      const { renewLeases } = await import('./lease.ts');
      await renewLeases(leases, options);
    });
  lease
    .command('show')
    .description('show the remaining time of a lease and its attached keys and locks')
    .argument('<lease>', 'lease ID', integerParser(1))
    .addOption(configOption())
    .action(async (id: number, options) => {
      const { showLease } = await import('./lease.ts');
      await showLease(id, options);
    });
  lease
    .command('list')
    .description('list active leases')
    .addOption(configOption())
    .action(async options => {
      const { listLeases } = await import('./lease.ts');
      await listLeases(options);
    });
  lease
    .command('revoke')
    .description('revoke leases, delete their keys and locks, and print the number revoked')
    .argument('<leases...>', 'lease IDs', collectLeaseIds)
    .addOption(configOption())
    .action(async (leases: readonly number[], options) => {
      const { revokeLeases } = await import('./lease.ts');
      await revokeLeases(leases, options);
    });
}

const collectLeaseIds = (text: string, previous: readonly number[] = []): readonly number[] => [
  ...previous,
  integerParser(1)(text),
];
