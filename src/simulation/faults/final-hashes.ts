import { isMember } from '../../consensus/state/quorum.ts';
import { hasVerified } from '../checkers/hash-checker.ts';
import type { Environment, RunUntil } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { findLatestLeader } from './operator.ts';

/** Checks that every member finds its final state equal to the majority's. */
export async function assertHashesAgree(
  servers: readonly SimulatedServer[],
  { now, options, checker, coverage }: Environment,
  runUntil: RunUntil,
): Promise<void> {
  const { config } = findLatestLeader(servers) ?? {};
  const members = servers.filter(server => isMember(config, server));
  if (members.length < 2) return;
  const index = checker.committedCount;
  const areVerified = (): boolean =>
    members.every(({ process }) => hasVerified(process?.host.verifier, index));
  const isDone = await runUntil(now() + 20 * options.timings.electionTimeoutMs, areVerified);
  assertInvariant(isDone, 'liveness: a member did not compare its final state hash');
  coverage.increment('final state hashes agreed');
}

/** Checks that every diverged server repairs itself. */
export async function assertRepaired(
  servers: readonly SimulatedServer[],
  { now, options }: Environment,
  runUntil: RunUntil,
): Promise<void> {
  const isRepaired = (): boolean => servers.every(({ isDiverged }) => !isDiverged);
  const isDone = await runUntil(now() + 200 * options.timings.electionTimeoutMs, isRepaired);
  assertInvariant(isDone, 'liveness: a diverged server was not repaired');
}
