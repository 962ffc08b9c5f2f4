import { type LogClock, timeAt } from '../../machines/runtime/log-clock.ts';
import type { HostContext } from './host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/** The clock of the log, if a command came now; where nobody leads, as of the last one. */
export function logClockNow({ host, applyLoop }: Context): Pick<LogClock, 'nowMs' | 'wallMs'> {
  const { clock } = applyLoop.state;
  const wallMs = host.view().stamp(host.now());
  if (wallMs === undefined) return clock;
  return { nowMs: timeAt(clock, { term: host.view().term, wallMs }), wallMs };
}

export const logTimeNow = (context: Context): number => logClockNow(context).nowMs;
