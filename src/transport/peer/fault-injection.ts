import type { Message } from '../../consensus/state/types.ts';
import type { Transport } from './transport.ts';

/** Misfortune that somebody wants, to see a cluster live with it, or to measure what it costs. */
export type Troubles = {
  /** Of ten messages one is lost, and one comes late. */
  readonly hasBadLinks: boolean;
  /** Whoever leads falls silent again and again, for long enough to be replaced. */
  readonly hasMoreElections: boolean;
};

/** Messages that never left, and those that left late. */
export type TroubleCounts = { dropped: number; delayed: number };

const lossShare = 0.1;
const delayShare = 0.1;
const delayMs = 75;
/** A leader speaks for so long, and is silent for the rest of the time. */
const speakingMs = 4000;
const silentElectionTimeouts = 3;

/** Breaks no promise that a transport gives: a message may be lost, or be overtaken. */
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
