import { Option } from 'commander';
import { RequestProblem } from '../../api/core/problem.ts';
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

/**
 * Sends a request with `--yes` as its `confirm`, and words a refusal for the command line.
 *
 * The field is sent even if it is false. A gateway that does not check for losses does not know it
 * either, and so refuses the request. Only with `--yes` may that gateway run it.
 */
export async function sendConfirmable<Body>(
  options: LossOptions,
  send: (confirm: boolean | undefined) => Promise<Body>,
): Promise<Body> {
  const isConfirmed = options.yes === true;
  try {
    return await send(isConfirmed);
  } catch (error) {
    if (!(error instanceof RequestProblem)) throw error;
    if (error.code === 'unconfirmedLoss') requireAcceptance([error.message], options);
    const isInvalid = error.code === 'wrongShape' || error.code === 'badParameter';
    if (isConfirmed && isInvalid) return await send(undefined);
    throw error;
  }
}
