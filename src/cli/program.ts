import { Command } from 'commander';
import { supportedFeatureLevel } from '../common/feature-levels.ts';
import { version } from '../common/platform/package.ts';
import { assertPosixPlatform } from '../common/platform/supported-platform.ts';
import { addAuthCommands } from './auth/commands.ts';
import { addBackupCommands } from './backup/commands.ts';
import { addClusterCommands } from './cluster/commands.ts';
import { addCompletionCommand } from './help/commands.ts';
import { organizeHelp } from './help/topics.ts';
import { addImportCommands } from './import/commands.ts';
import { addJobCommands } from './jobs/commands.ts';
import { addJournalCommands } from './journal/commands.ts';
import { addKvCommands } from './kv/commands.ts';
import { addRunCommands } from './run/commands.ts';
import { addSecurityCommands } from './security/commands.ts';
import { addServiceCommands } from './services/commands.ts';
import { addStatusCommands } from './status/commands.ts';
import { addClusterOptions } from './support/cluster-options.ts';
import { redactTokens } from './support/environment-token.ts';
import { addToolCommands } from './tools/commands.ts';

/*
 * The command line. `program.ts` registers the commands, each folder's `commands.ts` declares their
 * arguments, and their code loads only when they run. They reach a cluster through `support/api.ts`.
 */

/**
 * Builds the command tree without parsing arguments. Each action imports its implementation on
 * demand, which keeps startup fast.
 */
export function createProgram(): Command {
  const program = new Command('gossip-raft')
    .description('Run and manage a Raft cluster with a journal, keys, job queues and services.')
    .version(
      `${version} (feature level ${supportedFeatureLevel})`,
      '-V, --version',
      'print the version and the highest supported feature level',
    )
    .configureOutput({ outputError: (text, write) => write(formatUsageError(text)) })
    .hook('preAction', checkPlatform)
    .showSuggestionAfterError();
  addRunCommands(program);
  addStatusCommands(program);
  addKvCommands(program);
  addJournalCommands(program);
  addJobCommands(program);
  addServiceCommands(program);
  addClusterCommands(program);
  addSecurityCommands(program);
  addAuthCommands(program);
  addBackupCommands(program);
  addImportCommands(program);
  addToolCommands(program);
  addCompletionCommand(program);
  for (const command of program.commands) {
    if (clientCommands.includes(command.name())) addClusterOptions(command);
  }
  organizeHelp(program);
  return program;
}

/** These commands, and all their subcommands, act on a running cluster on behalf of a user. */
const clientCommands = [
  ...['kv', 'lock', 'lease', 'job', 'queue', 'schedule', 'worker', 'deploy', 'service', 'node'],
  'volume',
  ...['status', 'doctor', 'put', 'log', 'leader', 'member', 'backup', 'restore', 'import'],
  ...['trim', 'retention', 'stream', 'consumer', 'journal', 'snapshot'],
];

/** Reformats a commander error as one line, like all other CLI errors. */
function formatUsageError(text: string): string {
  // Commander lists surplus arguments, of which one may be a password.
  const withoutArguments = text.replace(/^(error: too many arguments.*? but got \d+): .*/s, '$1');
  const lines = redactTokens(withoutArguments).trim().split('\n');
  const [firstLine = '', ...otherLines] = lines.map(line =>
    line.replace(/^error: /, '').replace(/\.$/, ''),
  );
  if (firstLine.startsWith('unknown option') && otherLines.length === 0)
    return `gossip-raft: ${firstLine}; --help lists the options\n`;
  return `gossip-raft: ${[firstLine, ...otherLines.map(line => line.replace(/^\(?/, '('))].join(' ')}\n`;
}

/** Commands that need a POSIX system, because they signal process groups. */
const posixCommands = ['evaluate', 'worker'];

/** Rejects a command that cannot work on this operating system before it changes anything. */
function checkPlatform(_program: Command, command: Command): void {
  const name = posixCommands.find(
    candidate => candidate === command.name() || candidate === command.parent?.name(),
  );
  if (name !== undefined) assertPosixPlatform(`the command "${name}"`);
}
