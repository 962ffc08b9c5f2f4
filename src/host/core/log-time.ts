import { type LogClock, logTimeAt } from '../../machines/runtime/apply/log-clock.ts';
import type { HostContext } from './host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/**
 * Returns the replicated clock's time (log time) that a command proposed now would get. On a
 * follower, returns the time of the last applied command.
 */
export function logClockNow({ host, applyLoop }: Context): Pick<LogClock, 'nowMs' | 'wallMs'> {
  const { clock, appliedIndex } = applyLoop.state;
  const wallMs = host.view().stamp(host.now(), appliedIndex);
  if (wallMs === undefined) return clock;
  return { nowMs: logTimeAt(clock, { term: host.view().term, wallMs }), wallMs };
}

export const logTimeNow = (context: Context): number => logClockNow(context).nowMs;
