import { type Command, Help } from 'commander';
import { createProgram } from '../../src/cli/program.ts';
import { code, renderTable } from './markdown.ts';

const help = new Help();
const sharedFlags = ['--config', '--url', '--json', '--token-file', '--ca'];

const listSubcommands = (command: Command): Command[] =>
  help.visibleCommands(command).filter(child => child.name() !== 'help');

/** Returns table rows for a command, its arguments and options, and then its subcommands. */
function listRows(command: Command, prefix = ''): string[][] {
  const name = prefix + command.name();
  const args = command.registeredArguments;
  const usage = args.map(arg => {
    const term = arg.name() + (arg.variadic ? '...' : '');
    return arg.required ? `<${term}>` : `[${term}]`;
  });
  const options = command.options.filter(
    ({ hidden, long }) => !hidden && !sharedFlags.includes(long ?? ''),
  );
  return [
    [`**${code([name, ...usage].join(' '))}**`, command.description()],
    ...args
      .filter(arg => arg.description !== '')
      .map(arg => [code(arg.name()), help.argumentDescription(arg)]),
    ...options.map(option => [code(option.flags), help.optionDescription(option)]),
    ...listSubcommands(command).flatMap(child => listRows(child, `${name} `)),
  ];
}

/**
 * Renders the help of all visible commands. Omits the shared flags, which the reference page
 * describes only once.
 */
export const renderCli = (): string[] =>
  listSubcommands(createProgram()).flatMap(command => [
    `## ${command.name()}`,
    renderTable(['Usage', 'Description'], listRows(command)),
  ]);
