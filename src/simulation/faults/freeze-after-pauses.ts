import { getVoters } from '../../consensus/state/quorum.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';

const pauseCount = 6;
/** The durations are in election timeouts. */
const pauseTimeouts = 1.5;
const recoveryTimeoutsMax = 5;

/** Returns the time from the start of the fault until the leader freezes, in election timeouts. */
export const getFreezeTimeouts = (randomFraction: number): number =>
  pauseCount * pauseTimeouts + randomFraction * recoveryTimeoutsMax;

/**
 * Pauses so many followers of `leader` repeatedly that an election needs one of them. Soon after
 * they have recovered, the leader freezes. Returns a function that ends the fault.
 */
export function freezeAfterPauses(
  leader: SimulatedServer,
  servers: readonly SimulatedServer[],
  { now, queue, options, coverage }: Environment,
  randomFraction: number,
): () => void {
  const voters = getVoters(leader.replica?.config);
  const followers = servers
    .filter(server => server !== leader && voters.some(({ id }) => id === server.id))
    .slice(0, Math.floor(Math.max(0, voters.length - 1) / 2));
  let isRepaired = false;
  const after = (timeouts: number, run: () => void): void =>
    queue.push(now() + timeouts * options.timings.electionTimeoutMs, () => isRepaired || run());
  for (const follower of followers) {
    for (let pause = 0; pause < pauseCount; pause += 1) {
      after(pause * pauseTimeouts, () => follower.pause());
      after((pause + 0.99) * pauseTimeouts, () => follower.resume());
    }
  }
  let frozenServer: SimulatedServer | undefined;
  after(getFreezeTimeouts(randomFraction), () => {
    coverage.increment('leader frozen after pauses of followers');
    frozenServer = servers.find(({ isLeader }) => isLeader);
    frozenServer?.pause();
  });
  return () => {
    isRepaired = true;
    for (const server of [...followers, frozenServer]) server?.resume();
  };
}
