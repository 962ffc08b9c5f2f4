import { type Command, Option } from 'commander';
import { addClusterOptions, jsonOption } from '../support/cluster-options.ts';
import { configOption, integerParser } from '../support/options.ts';
import {
  parseGrantArgument,
  parseLabel,
  parseName,
  parseTokenId,
  parseTtlMs,
  variadicParser,
} from './arguments.ts';

const importUsers = () => import('./users.ts');
const importTokens = () => import('./tokens.ts');

/** Registers `user`, `role`, `token`, `whoami` and `audit`. */
export function addAuthCommands(program: Command): void {
  addUserCommands(program.command('user').description('manage users and their roles'));
  addRoleCommands(program.command('role').description('manage roles and their grants'));
  addTokenCommands(program.command('token').description('create, list and revoke access tokens'));
  addClientCommand(program, 'whoami', 'show the user, roles and grants of your token').action(
    async options => (await importTokens()).showOwnToken(options),
  );
  addClientCommand(program, 'audit', 'list the last 1000 admin actions with their time and author')
    .option('--after <number>', 'list only the records after this one', integerParser(0))
    .action(async options => (await import('./audit.ts')).listAuditRecords(options));
}

const addClientCommand = (parent: Command, name: string, description: string): Command =>
  addClusterOptions(parent.command(name).description(description).addOption(configOption()));

function addUserCommands(user: Command): void {
  const rolesHelp = 'admin, writer, reader, monitor or custom roles';
  addClientCommand(user, 'add', 'add a user')
    .argument('<name>', 'user name', parseName)
    .argument('[roles...]', rolesHelp, variadicParser(parseName))
    .action(async (name, roles, options) => (await importUsers()).addUser(name, roles, options));
  addClientCommand(user, 'list', 'list users with their roles and creation time').action(
    async options => (await importUsers()).listUsers(options),
  );
  addClientCommand(user, 'grant', 'give roles to a user')
    .argument('<name>', 'user name', parseName)
    .argument('<roles...>', rolesHelp, variadicParser(parseName))
    .action(async (name, add, options) => (await importUsers()).changeUser({ name, add }, options));
  addClientCommand(user, 'revoke', 'take roles from a user')
    .argument('<name>', 'user name', parseName)
    .argument('<roles...>', 'roles that the user has', variadicParser(parseName))
    .action(async (name, remove, options) =>
      (await importUsers()).changeUser({ name, remove }, options),
    );
  addClientCommand(user, 'remove', 'remove a user and revoke its tokens')
    .argument('<name>', 'user name', parseName)
    .action(async (name, options) => (await importUsers()).removeUser(name, options));
}

function addRoleCommands(role: Command): void {
  const addGrantsCommand = (name: string, description: string): Command =>
    addClientCommand(role, name, description)
      .argument('<name>', 'role name', parseName)
      .argument(
        '<grants...>',
        'RESOURCE:ACTION[:PREFIX], such as keys:read:app/ or services:deploy',
        variadicParser(parseGrantArgument),
      );
  addGrantsCommand('put', 'create a role, or replace all its grants').action(
    async (name, grants, options) => (await importUsers()).putRole(name, grants, options),
  );
  addClientCommand(role, 'list', 'list roles with their grants').action(async options =>
    (await importUsers()).listRoles(options),
  );
  addGrantsCommand('grant', 'add grants to a role').action(async (name, add, options) =>
    (await importUsers()).changeRole({ name, add }, options),
  );
  addGrantsCommand('revoke', 'remove grants from a role').action(async (name, remove, options) =>
    (await importUsers()).changeRole({ name, remove }, options),
  );
  addClientCommand(role, 'remove', 'remove a role that no user has')
    .argument('<name>', 'role name', parseName)
    .action(async (name, options) => (await importUsers()).removeRole(name, options));
}

function addTokenCommands(token: Command): void {
  addClientCommand(token, 'create', 'create a token for a user and print it once')
    .argument('<user>', 'user name', parseName)
    .option('--label <text>', 'note to show in "token list"', parseLabel)
    .option(
      '--ttl <duration>',
      'lifetime, such as 90s, 15m, 12h or 30d (default: unlimited)',
      parseTtlMs,
    )
    .addOption(tokenOutputOption())
    .action(async (user, options) => (await importTokens()).createUserToken(user, options));
  addClientCommand(
    token,
    'list',
    'list tokens with their ID, user, creation time, status, label and last use',
  )
    .argument('[user]', 'user name (default: all users)', parseName)
    .action(async (user, options) => (await importTokens()).listTokens(user, options));
  addClientCommand(token, 'revoke', 'revoke a token and end its open streams')
    .argument('<id>', 'token ID, as shown by "token list"', parseTokenId)
    .action(async (id, options) => (await importTokens()).revokeToken(id, options));
  token
    .command('recover')
    .description("create an admin token, authenticating with a server's private key")
    .argument('<server>', 'name of a server whose key is on this machine')
    .addOption(configOption())
    .addOption(tokenOutputOption())
    .addOption(jsonOption())
    .action(async (server, options) => (await importTokens()).recoverAdminToken(server, options));
}

const tokenOutputOption = (): Option =>
  new Option('-o, --out <file>', 'write the token to a new file that only you can read');
