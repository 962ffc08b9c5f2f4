import type { Message } from '../../consensus/state/types.ts';
import type { Transport } from './transport.ts';

/** Network faults to inject, for demonstrations and benchmarks. */
export type InjectedFaults = {
  /** Drops 10% of the messages and delays another 10%. */
  readonly hasBadLinks: boolean;
  /** Periodically drops all of the leader's messages for long enough to cause an election. */
  readonly hasMoreElections: boolean;
  /** Drops all messages to the peers for which it returns true. Default: none. */
  readonly isCut?: (peer: string) => boolean;
};

/** The numbers of messages dropped and delayed by fault injection. */
export type InjectedFaultCounts = { dropped: number; delayed: number };

const lossRate = 0.1;
const delayRate = 0.1;
const injectedDelayMs = 75;
/** How long a leader sends normally before it is silenced. */
const healthyPeriodMs = 4000;
const silentElectionTimeouts = 3;

/** Wraps a transport to drop and delay messages, both of which the Transport contract allows. */
export function withFaultInjection(
  transport: Transport,
  { hasBadLinks, hasMoreElections, isCut }: InjectedFaults,
  leader: { readonly leads: () => boolean; readonly electionTimeoutMs: () => number },
): { readonly transport: Transport; readonly counts: InjectedFaultCounts } {
  const counts: InjectedFaultCounts = { dropped: 0, delayed: 0 };
  let leaderSinceMs: number | undefined;
  const isSilenced = (): boolean => {
    if (!hasMoreElections) return false;
    const nowMs = performance.now();
    leaderSinceMs = leader.leads() ? (leaderSinceMs ?? nowMs) : undefined;
    if (leaderSinceMs === undefined) return false;
    const silentPeriodMs = silentElectionTimeouts * leader.electionTimeoutMs();
    return (nowMs - leaderSinceMs) % (healthyPeriodMs + silentPeriodMs) > healthyPeriodMs;
  };
  const send = (message: Message): void => {
    const randomFraction = hasBadLinks ? Math.random() : 1;
    if (isSilenced() || isCut?.(message.envelope.to) || randomFraction < lossRate) {
      counts.dropped += 1;
    } else if (randomFraction < lossRate + delayRate) {
      counts.delayed += 1;
      setTimeout(() => transport.send(message), injectedDelayMs).unref();
    } else transport.send(message);
  };
  return { transport: { ...transport, send }, counts };
}
