import type { Command } from 'commander';
import { createProgram } from '../../src/cli/program.ts';

const list = (command: Command, name: string): string[] =>
  command.options.some(({ long }) => long === '--url')
    ? [name]
    : command.commands.flatMap(child => list(child, `${name} ${child.name()}`.trim()));

const urlCommands = list(createProgram(), '');

/** Returns the full name of each command that accepts `--url`, such as `lease grant`. */
export const listUrlCommands = (): readonly string[] => urlCommands;

/** Returns the name of the command that a line runs. */
export const findCommand = ({ line }: { readonly line: string }): string | undefined =>
  urlCommands.find(name => `${line} `.startsWith(`${name} `));
