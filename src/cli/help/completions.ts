import { type Command, Help, type Option } from 'commander';
import { listKvCommands } from '../kv/kv-commands.ts';

export type Word = { readonly name: string; readonly description: string };

export type Flag = {
  /** The spellings, such as `-f` and `--follow`. */
  readonly names: readonly string[];
  readonly description: string;
  /** What follows the flag: nothing, a path, any text, or one of a list of words. */
  readonly value: 'none' | 'path' | 'text' | readonly string[];
};

/** What a shell can offer within one command. */
export type Completion = {
  /** The command and its parents, such as `/job/add`. Empty for the program. */
  readonly path: string;
  /** The subcommands, or the choices of the first argument. */
  readonly words: readonly Word[];
  readonly flags: readonly Flag[];
  readonly takesPaths: boolean;
};

const help = new Help();
const pathNamePattern = /\b(?:files?|dir|directory|path)\b/;

/** Lists the completions of a command and all its visible subcommands. */
export function listCompletions(command: Command, path = ''): Completion[] {
  const children = help.visibleCommands(command);
  const subcommands = children.map(child => ({
    name: child.name(),
    description: child.description(),
  }));
  const choices = command.registeredArguments[0]?.argChoices ?? [];
  return [
    {
      path,
      words: [
        ...subcommands,
        ...choices.map(name => ({ name, description: '' })),
        ...(path === '/kv' ? listKvCommands() : []),
      ],
      flags: help.visibleOptions(command).map(toFlag),
      takesPaths: command.registeredArguments.some(arg => pathNamePattern.test(arg.name())),
    },
    ...children
      .filter(child => child.name() !== 'help')
      .flatMap(child => listCompletions(child, `${path}/${child.name()}`)),
  ];
}

function toFlag({ short, long, flags, description, argChoices }: Option): Flag {
  const valueName = /[<[](.*)[>\]]/.exec(flags)?.[1];
  const value = pathNamePattern.test(valueName ?? '') ? 'path' : 'text';
  return {
    names: [short, long].filter(name => name !== undefined),
    description,
    value: valueName === undefined ? 'none' : (argChoices ?? value),
  };
}
