import { type Command, Option } from 'commander';
import { addInvitationCommands } from '../security/invitation-commands.ts';
import { configOption, integerParser } from '../support/options.ts';

/** Registers `snapshot`, `leader`, `member` and `config`. */
export function addClusterCommands(program: Command): void {
  addSnapshotCommand(program);
  program
    .command('leader')
    .description('manage cluster leadership')
    .command('transfer')
    .description('transfer leadership to another server')
    .argument('[to]', 'name of the new leader (default: chosen by the current leader)')
    .addOption(configOption())
    .action(async (to: string | undefined, options) => {
      const { transferLeadership } = await import('./member.ts');
      await transferLeadership(to, options);
    });

  addMemberCommands(program);

  program
    .command('config')
    .description('manage the cluster configuration file')
    .command('import')
    .description('convert per-server XML files into one JSON configuration, written to --config')
    .argument('<files...>', 'XML files, one per server, such as config1.xml')
    .addOption(configOption())
    .action(async (files: readonly string[], options) => {
      const { importConfiguration } = await import('./import-configuration.ts');
      importConfiguration(files, options);
    });
}

function addMemberCommands(program: Command): void {
  const member = program
    .command('member')
    .description('list, add, remove, replace, promote and demote cluster members');
  member
    .command('list')
    .description('list members and pending membership changes')
    .addOption(configOption())
    .action(async options => {
      const { listMembers } = await import('./member.ts');
      await listMembers(options);
    });
  member
    .command('add')
    .description('add a server, or change the address of a member')
    .argument('<name>', 'server name')
    .argument('[address]', 'host:port (default: the address in the configuration)')
    .option('--non-voter', 'replicate without voting (default: as in the configuration)')
    .option('--force', "add the server even if its memory budget is below the cluster's usage")
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, address: string | undefined, options) => {
      const { addMember } = await import('./member.ts');
      await addMember(name, address, options);
    });
  member
    .command('remove')
    .description('remove a server from the cluster')
    .argument('<name>', 'server name')
    .option('--force', 'remove the server even if it may have the only copy of journal entries')
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, options) => {
      const { removeMember } = await import('./member.ts');
      await removeMember(name, options);
    });
  member
    .command('replace')
    .description('let a member rejoin after losing its data, or swap it for another server')
    .argument('<name>', 'name of the member to replace')
    .option(
      '--with <name>',
      'name of the new server (default: the same server rejoins without data)',
    )
    .option('--address <address>', 'host:port of the new server (default: from the configuration)')
    .option(
      '--force',
      'proceed even if the member is still running or has the only copy of journal entries, or the new server is too small',
    )
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, options) => {
      const { replaceMember } = await import('./member.ts');
      await replaceMember(name, options);
    });
  addVotingCommand(member, 'promote', 'make a non-voter a voter once it has caught up');
  addVotingCommand(member, 'demote', 'make a member a non-voter, which replicates but never votes');
  addInvitationCommands(program, member);
}

function addVotingCommand(member: Command, verb: 'promote' | 'demote', description: string): void {
  member
    .command(verb)
    .description(description)
    .argument('<name>', 'server name')
    .addOption(configOption())
    .addOption(waitOption())
    .addOption(timeoutOption())
    .action(async (name: string, options) => {
      const { setVoter } = await import('./member.ts');
      await setVoter(name, verb === 'promote', options);
    });
}

const waitOption = (): Option =>
  new Option('--no-wait', 'return once the change is accepted, without waiting for it to finish');
const timeoutOption = (): Option =>
  new Option('--timeout <seconds>', 'stop waiting after this many seconds without progress')
    .argParser(integerParser(1, 86_400))
    .default(60);

function addSnapshotCommand(program: Command): void {
  program
    .command('snapshot')
    .description('take a snapshot on every server and delete the log behind it')
    .option('--erase', 'also delete the key history and every other copy of deleted data')
    .addOption(configOption())
    .action(async options => (await import('./snapshot.ts')).runSnapshot(options));
}
