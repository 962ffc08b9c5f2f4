import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('clients');
const pipeline = 'client/write/command-pipeline.ts';

/** Mutants of what callers are promised. Only the seeds that run the shipped clients test them. */
export const promiseMutants: readonly Mutant[] = [
  mutant(
    'clients: a write that may be stored is reported as rejected',
    inFile(pipeline, 'command.mayHaveEffect = true;', ''),
  ),
  mutant(
    'clients: a resent write gets a new sequence number',
    inFile(pipeline, 'if (command.sequence !== undefined) continue;', ''),
  ),
  mutant(
    'clients: a retry through a gateway gets a new key',
    inFile(
      'sdk/session/call-slots.ts',
      'slot: id, sequence,',
      'slot: id, sequence: ++slot.sequence,',
    ),
  ),
  mutant(
    'clients: a repeated idempotency key aborts the appends that follow it',
    inFile(
      'machines/runtime/apply/apply-transactions.ts',
      'if (!isNew) record',
      'if (false) record',
    ),
  ),
  mutant(
    'clients: a consumer stores its position after a handler has left its batch',
    inFile(
      'sdk/client/consumers/handler-runner.ts',
      '!hasFinished && commits.length === 0',
      'false',
    ),
  ),
  mutant(
    "clients: a consumer skips the entries that the application's database has lost",
    inFile(
      'sdk/client/consumers/application-position.ts',
      'return { next, from: next, history };',
      'return { next, from: Math.max(next, storedNext), history };',
    ),
  ),
  mutant(
    'clients: a holder that renews late relies on its lock beyond the TTL',
    inFile('sdk/client/leases/lease-keeper.ts', 'renewalShare = 0.2', 'renewalShare = 2'),
    inFile('sdk/client/leases/lease-keeper.ts', 'validShare = 0.8', 'validShare = 3'),
  ),
  withFocus('cutClient')(
    'clients: a client that is cut off from the leader tries no relay',
    inFile(
      'client/connection/leader-finder.ts',
      'chooseRelayPaths(direct, this.#fallbackIndex)',
      '[]',
    ),
  ),
  withFocus('frozenLeader')(
    'clients: a client keeps waiting for a frozen leader',
    inFile(pipeline, 'this.#stallDetector.expect(this.leader);', 'return;'),
  ),
  withFocus('frozenLeader')(
    'clients: a follower that was slow a moment ago delays a failover',
    inFile('consensus/gossip/local-health.ts', 'recoveryFraction = 0.15', 'recoveryFraction = 0'),
  ),
  withFocus('brokenPort')(
    'clients: an idle leader stays although no write can reach it',
    inFile(
      'consensus/election/stalled-leader.ts',
      '!isFeedingQuorum(replica, otherVoters)',
      'false',
    ),
  ),
];
