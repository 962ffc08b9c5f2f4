import { type Command, Help, type Option } from 'commander';
import { createProgram } from '../../src/cli/program.ts';
import { code, codeList, renderTable } from './markdown.ts';

const help = new Help();
const sharedFlags = ['--config', '--url', '--json', '--token-file', '--ca'];

const listSubcommands = (command: Command): Command[] =>
  help.visibleCommands(command).filter(child => child.name() !== 'help');

/** Matches the description of an argument that the usage line already explains, such as "job ID". */
const obviousArgument = /^(\w+ (name|IDs?))?$/;

/**
 * Returns table rows for a command, its arguments and options, and then its subcommands. `describedBy`
 * has the first command with each option, to which later commands with that option refer.
 */
function listRows(command: Command, describedBy: Map<string, string>, prefix = ''): string[][] {
  const name = prefix + command.name();
  const args = command.registeredArguments;
  const usage = args.map(arg => {
    const term = arg.name() + (arg.variadic ? '...' : '');
    return arg.required ? `<${term}>` : `[${term}]`;
  });
  const options = command.options.filter(
    ({ hidden, long }) => !hidden && !sharedFlags.includes(long ?? ''),
  );
  const toKey = (option: Option): string => `${option.flags} ${help.optionDescription(option)}`;
  const optionsOf = (owner: string | undefined): Option[] =>
    options.filter(option => describedBy.get(toKey(option)) === owner);
  for (const option of optionsOf(undefined)) describedBy.set(toKey(option), name);
  const others = new Set(options.map(option => describedBy.get(toKey(option)) ?? name));
  others.delete(name);
  return [
    [`**${code([name, ...usage].join(' '))}**`, command.description()],
    ...args
      .filter(arg => !obviousArgument.test(arg.description))
      .map(arg => [code(arg.name()), help.argumentDescription(arg)]),
    ...optionsOf(name).map(option => [code(option.flags), help.optionDescription(option)]),
    ...[...others].map(other => [
      codeList(optionsOf(other).map(({ flags }) => flags)),
      `as for ${code(other)}`,
    ]),
    ...listSubcommands(command).flatMap(child => listRows(child, describedBy, `${name} `)),
  ];
}

/**
 * Renders the help of all visible commands. Omits the shared flags, which the reference page
 * describes only once.
 */
export function renderCli(): string[] {
  const describedBy = new Map<string, string>();
  return listSubcommands(createProgram()).flatMap(command => [
    `## ${command.name()}`,
    renderTable(['Usage', 'Description'], listRows(command, describedBy)),
  ]);
}
