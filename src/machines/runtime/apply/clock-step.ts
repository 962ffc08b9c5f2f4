import { featureLevels } from '../../../common/feature-levels.ts';
import type { Command } from '../command.ts';
import type { LogClock } from './log-clock.ts';

/**
 * Returns how far dates jump with an entry, apart from elapsed time. A new leader's later timestamp
 * is no jump, because it cannot be told from the time without a leader.
 */
export function measureClockStep(
  { clock, level }: { readonly clock: LogClock; readonly level: number },
  { term, wallMs }: { readonly term: number; readonly wallMs: number },
  command: Command,
): number {
  if (command.type === 'setClock') return command.toMs - command.fromMs;
  return term !== clock.term && level >= featureLevels.clockSteps
    ? Math.min(0, wallMs - clock.wallMs)
    : 0;
}
