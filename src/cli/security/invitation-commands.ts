import type { Command } from 'commander';
import { alsoNeedsConfiguration } from '../support/cluster-options.ts';
import { configOption, integerParser } from '../support/options.ts';
import { caKeyOption, certificateHostOption } from './options.ts';

const weekSeconds = 604_800;

/** Registers `member invite`, `member uninvite` and `join`. */
export function addInvitationCommands(program: Command, member: Command): void {
  alsoNeedsConfiguration(member.command('invite'))
    .description('print a single-use invitation for a new server of a secured cluster')
    .argument('<server>', 'new server as NAME=HOST:PORT')
    .option(
      '--ttl <seconds>',
      'time until the invitation expires',
      integerParser(1, weekSeconds),
      3600,
    )
    .option('--non-voter', 'let the server replicate without voting')
    .addOption(certificateHostOption())
    .addOption(caKeyOption())
    .addOption(configOption())
    .action(async (server: string, options) => {
      const { inviteMember } = await import('./invite.ts');
      await inviteMember(server, options);
    });
  member
    .command('uninvite')
    .description('cancel an unused invitation')
    .argument('<name>', 'server name')
    .addOption(configOption())
    .action(async (name: string, options) => {
      const { cancelInvitation } = await import('./invite.ts');
      await cancelInvitation(name, options);
    });
  program
    .command('join')
    .description('read an invitation from stdin, fetch the credentials and join the cluster')
    .requiredOption('--dir <dir>', 'directory for the configuration and certificates')
    .action(async options => {
      const { joinCluster } = await import('./join.ts');
      await joinCluster(options);
    });
}
