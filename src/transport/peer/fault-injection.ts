import type { Message } from '../../consensus/state/types.ts';
import type { Transport } from './transport.ts';

/** Network faults to inject, for demonstrations and benchmarks. */
export type Troubles = {
  /** Drops 10% of the messages and delays another 10%. */
  readonly hasBadLinks: boolean;
  /** Periodically drops all of the leader's messages for long enough to cause an election. */
  readonly hasMoreElections: boolean;
};

/** The numbers of messages dropped and delayed by fault injection. */
export type TroubleCounts = { dropped: number; delayed: number };

const lossShare = 0.1;
const delayShare = 0.1;
const delayMs = 75;
/** How long a leader sends normally before it is silenced. */
const speakingMs = 4000;
const silentElectionTimeouts = 3;

/** Wraps a transport to drop and delay messages, both of which the Transport contract allows. */
export function troubledTransport(
  transport: Transport,
  { hasBadLinks, hasMoreElections }: Troubles,
  leader: { readonly leads: () => boolean; readonly electionTimeoutMs: () => number },
): { readonly transport: Transport; readonly counts: TroubleCounts } {
  const counts: TroubleCounts = { dropped: 0, delayed: 0 };
  let leadsSinceMs: number | undefined;
  const isSilenced = (): boolean => {
    if (!hasMoreElections) return false;
    const nowMs = performance.now();
    leadsSinceMs = leader.leads() ? (leadsSinceMs ?? nowMs) : undefined;
    if (leadsSinceMs === undefined) return false;
    const silentMs = silentElectionTimeouts * leader.electionTimeoutMs();
    return (nowMs - leadsSinceMs) % (speakingMs + silentMs) > speakingMs;
  };
  const send = (message: Message): void => {
    const chance = hasBadLinks ? Math.random() : 1;
    if (isSilenced() || chance < lossShare) {
      counts.dropped += 1;
    } else if (chance < lossShare + delayShare) {
      counts.delayed += 1;
      setTimeout(() => transport.send(message), delayMs).unref();
    } else transport.send(message);
  };
  return { transport: { ...transport, send }, counts };
}
