import type { Command } from 'commander';
import { assertPosixPlatform } from '../../common/platform/supported-platform.ts';

/** These commands fsync directories or signal process groups. */
const posixCommands = ['server', 'dev', 'evaluate', 'backup', 'restore', 'recover', 'worker'];

/** Rejects a command that cannot work on this operating system before it changes anything. */
export function checkPlatform(_program: Command, command: Command): void {
  const name = posixCommands.find(one => one === command.name() || one === command.parent?.name());
  if (name !== undefined) assertPosixPlatform(`the command "${name}"`);
}
