import { Option } from 'commander';
import { StartupError } from '../../common/errors/startup-error.ts';

/*
 * A command that would delete or replace more than it names changes nothing without `--yes`. It
 * never asks on a terminal, so that a script behaves in the same way wherever it runs.
 */

export type LossOptions = { readonly yes?: boolean };

/** `loss` completes the help text "accept that". */
export const yesOption = (loss: string): Option => new Option('--yes', `accept that ${loss}`);

/** Throws a StartupError that lists the losses, unless there are none or `--yes` accepts them. */
export function requireAcceptance(
  losses: readonly (string | undefined)[],
  { yes }: LossOptions,
): void {
  const text = losses.filter(loss => loss !== undefined).join('; ');
  if (text !== '' && yes !== true)
    throw new StartupError(`${text}; nothing was changed. To accept that, pass --yes`);
}
