import { type Command, Option } from 'commander';
import { configOption, wholeNumber } from '../support/options.ts';

/** Registers `leader`, `member` and `config`. */
export function addClusterCommands(program: Command): void {
  program
    .command('leader')
    .description('who leads')
    .command('transfer')
    .description('hand the leadership over without a pause')
    .argument('[to]', 'the server that shall lead; the best one when not given')
    .addOption(configOption())
    .action(async (to: string | undefined, options) => {
      const { commandTimeoutMs, withClient } = await import('../support/with-client.ts');
      await withClient(options, async client => {
        process.stdout.write(`${await client.transferLeadership(to, commandTimeoutMs)} leads\n`);
      });
    });

  addMemberCommands(program);

  program
    .command('config')
    .description('the configuration of a cluster')
    .command('import')
    .description('make one out of the XML files of the servers')
    .argument('<files...>', 'one for each server, such as config1.xml')
    .addOption(configOption())
    .action(async (files: readonly string[], options) => {
      const { importConfiguration } = await import('./import-configuration.ts');
      importConfiguration(files, options);
    });
}

function addMemberCommands(program: Command): void {
  const member = program.command('member').description('who belongs to the cluster');
  member
    .command('list')
    .description('the members, and what is on its way')
    .addOption(configOption())
    .action(async options => {
      const { listMembers } = await import('./member.ts');
      await listMembers(options);
    });
  member
    .command('add')
    .description('add a server, or tell its new address')
    .argument('<name>', 'its name')
    .argument('[address]', 'host:port; that of the configuration when not given')
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, address: string | undefined, options) => {
      const { addMember } = await import('./member.ts');
      await addMember(name, address, options);
    });
  member
    .command('remove')
    .description('remove a server')
    .argument('<name>', 'its name')
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, options) => {
      const { removeMember } = await import('./member.ts');
      await removeMember(name, options);
    });
  member
    .command('replace')
    .description('give a lost data directory up: the server comes back empty, or another one comes')
    .argument('<name>', 'the server that is replaced')
    .option('--with <name>', 'another server that takes its place')
    .option('--address <address>', 'host:port of the other server')
    .option('--force', 'although the directory that is given up still answers')
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, options) => {
      const { replaceMember } = await import('./member.ts');
      await replaceMember(name, options);
    });
}

const waitOption = (): Option =>
  new Option('--no-wait', 'return once the cluster knows, before it is done');
const timeoutOption = (): Option =>
  new Option('--timeout <seconds>', 'give up waiting when nothing has moved for so long')
    .argParser(wholeNumber(1, 86_400))
    .default(60);
