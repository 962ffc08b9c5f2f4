import type { ByteString } from '../../common/codec/byte-string.ts';
import { supportedFeatureLevel } from '../../common/feature-levels.ts';
import { isMember, isMembershipStable } from '../../consensus/state/quorum.ts';
import type { Environment, RunUntil } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { areMembersChanging } from '../core/options.ts';
import { findLatestLeader } from './operator.ts';

/* What a cluster must achieve once all faults are repaired and the clients have stopped. */

export async function assertReadable(
  servers: readonly SimulatedServer[],
  env: Environment,
  runUntil: RunUntil,
): Promise<void> {
  const { electionTimeoutMs } = env.options.timings;
  let isAnswered = false;
  const tryRead = (): void => {
    const leader = servers.find(({ isLeader }) => isLeader);
    leader?.endpoint.read(
      { consistency: 'quorum', maxStalenessMs: 0 },
      'a' as ByteString,
      result => {
        isAnswered ||= result !== undefined;
      },
    );
    if (!isAnswered) env.queue.push(env.now() + electionTimeoutMs, tryRead);
  };
  tryRead();
  await runUntil(env.now() + 60 * electionTimeoutMs, () => isAnswered);
  assertInvariant(isAnswered, 'liveness: a healthy cluster did not serve a quorum read');
}

/** Checks that every lease expires on every member without client writes. */
export async function assertLeasesExpire(
  servers: readonly SimulatedServer[],
  env: Environment,
  runUntil: RunUntil,
): Promise<void> {
  const { timings, workload, clockDrift } = env.options;
  const longestTtlMs = (2 * workload.ttlMs) / (1 - clockDrift);
  const timeoutMs = longestTtlMs + 20 * timings.electionTimeoutMs;
  const allExpired = (): boolean => {
    const { config } = findLatestLeader(servers) ?? {};
    return servers.every(server => server.leaseCount === 0 || !isMember(config, server));
  };
  const haveExpired = await runUntil(env.now() + timeoutMs, allExpired);
  assertInvariant(haveExpired, 'liveness: some leases never expired');
}

/** Checks that the feature level rises once all members are upgraded. */
export async function assertLevelRises(
  servers: readonly SimulatedServer[],
  env: Environment,
  runUntil: RunUntil,
): Promise<void> {
  // Skip the check if a server has lost its data. Until it rejoins, it cannot report which
  // feature level it supports, so the cluster's level cannot rise.
  const areAllIntact = servers.every(({ hasLostData }) => !hasLostData);
  if (env.options.upgradesAtMs.length === 0 || !areAllIntact) return;
  const timeoutMs = 5000 + 20 * env.options.timings.electionTimeoutMs;
  const isLevelRaised = (): boolean => {
    const { config } = findLatestLeader(servers) ?? {};
    return servers.every(
      server => server.level === supportedFeatureLevel || !isMember(config, server),
    );
  };
  const isDone = await runUntil(env.now() + timeoutMs, isLevelRaised);
  assertInvariant(isDone, 'liveness: the feature level did not rise after the upgrade');
  env.coverage.increment('feature level raised');
}

export async function assertConvergence(
  servers: readonly SimulatedServer[],
  env: Environment,
  runUntil: RunUntil,
): Promise<void> {
  const isConverged = (): boolean => {
    const leader = findLatestLeader(servers);
    const committedCount = env.checker.committedCount;
    return (
      leader?.config !== undefined &&
      leader.commit.index === leader.log.lastIndex &&
      leader.commit.index === committedCount &&
      isMembershipStable(leader.config) &&
      servers.every(server =>
        isMember(leader.config, server)
          ? server.appliedIndex === committedCount
          : server.replica?.departure.state !== 'awaited',
      )
    );
  };
  const { timings, clients } = env.options;
  const electionTimeoutCount =
    60 + 40 * (areMembersChanging(env.options) ? Math.max(1, env.options.spareCount) : 0);
  const timeoutMs = electionTimeoutCount * timings.electionTimeoutMs + 10 * clients.timeoutMs;
  const hasConverged = await runUntil(env.now() + timeoutMs, isConverged);
  assertInvariant(
    hasConverged,
    'liveness: the servers did not converge after all faults were repaired',
  );
}
