import type { Command } from 'commander';
import { yesOption } from '../support/accept-loss.ts';
import { configOption, integerParser } from '../support/options.ts';

/** Registers `journal`, whose commands deal with entries that no server can read. */
export function addDamageCommands(program: Command): void {
  const journal = program
    .command('journal')
    .description('deal with journal entries that no server can read');
  journal
    .command('declare-lost')
    .description('give up a range of entries that no server can read, and keep all others')
    .argument('<first>', 'the first sequence number', integerParser(1))
    .argument('<last>', 'the last sequence number', integerParser(1))
    .option('--force', 'proceed even if a member can read some of them, or does not answer')
    .addOption(yesOption('the entries are gone for good'))
    .addOption(configOption())
    .action(async (first: number, last: number, options) =>
      (await import('./declare-lost.ts')).declareLost(first, last, options),
    );
}
