import { type Command, Option } from 'commander';
import { parseGatewayUrl } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { addAccessOptions } from './options.ts';

const urlVariable = 'GOSSIP_RAFT_URL';

export const jsonOption = (): Option => new Option('--json', 'print JSON, one value per line');

const urlOption = (): Option =>
  new Option('--url <url>', 'gateway URL; replaces the configuration file').env(urlVariable);

const commandsThatNeedConfiguration = new WeakSet<Command>();

/** Marks a command that reads the configuration file also when it connects through `--url`. */
export function alsoNeedsConfiguration(command: Command): Command {
  commandsThatNeedConfiguration.add(command);
  return command;
}

/** Adds `--url`, `--json`, `--token-file` and `--ca` to a command, or to each of its subcommands. */
export function addClusterOptions(command: Command): Command {
  for (const subcommand of command.commands) addClusterOptions(subcommand);
  if (command.commands.length > 0) return command;
  command.addOption(urlOption()).addOption(jsonOption()).hook('preAction', selectTarget);
  return addAccessOptions(command);
}

/** Leaves `url` set, and normalized, only if the command should use it. Flags override variables. */
function selectTarget(command: Command): void {
  const text: string | undefined = command.getOptionValue('url');
  if (text === undefined) return;
  const isUrlFlag = command.getOptionValueSource('url') === 'cli';
  const isConfigFlag = command.getOptionValueSource('config') === 'cli';
  if (!isUrlFlag && (isConfigFlag || text === '')) {
    command.setOptionValue('url', undefined);
    return;
  }
  if (isConfigFlag && !commandsThatNeedConfiguration.has(command)) {
    throw new StartupError('pass either --url or --config, not both');
  }
  const url = parseGatewayUrl(text);
  if (url === undefined) {
    // Do not quote the value, which may contain a password.
    throw new StartupError(
      `${isUrlFlag ? '--url' : urlVariable} is invalid; expected a gateway URL such as ` +
        'http://127.0.0.1:8000, without credentials or a query',
    );
  }
  command.setOptionValueWithSource('url', url, isUrlFlag ? 'cli' : 'env');
}
