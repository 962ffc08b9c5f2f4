import test from 'ava';
import { servedLevelMin } from '../../src/common/feature-levels.ts';
import { QueryExecutor } from '../../src/host/queries.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../src/machines/runtime/replicated-state.ts';
import { transactCommand, txn } from '../fixtures/commands.ts';

const byQuorum = { consistency: 'quorum', maxStalenessMs: 0, minIndex: 0 } as const;

/** Returns a state in which lease 1 is granted and has not ended. */
function withLease(): ReplicatedState {
  const state = createReplicatedState();
  state.level = servedLevelMin;
  const commands = [
    { type: 'openSession', nonce: 'n' } as const,
    transactCommand({ session: 1, sequence: 1 }, txn({ op: 'leases.grant', ttlMs: 500 })),
  ];
  commands.forEach((command, offset) => {
    const at = { term: 1, index: offset + 1, wallMs: 1000, kind: 'command' } as const;
    applyEntry(state, { ...at, payload: encodeCommand(command) });
  });
  return state;
}

/** Sends a keep-alive for lease 1 to a leader whose lease manager considers it expired. */
async function keepAlive({
  state,
  endsAt,
  isApplied = true,
}: {
  readonly state: ReplicatedState;
  readonly endsAt: number | undefined;
  readonly isApplied?: boolean;
}) {
  const context = {
    applyLoop: { state },
    host: { now: () => 1000, checkClock: () => true, view: () => ({ leader: undefined }) },
    counters: { quorumReads: 0, refusedReads: 0 },
    requests: {
      confirmLeadership: (callback: (answer: object) => void) =>
        callback({ type: 'readable', index: 0 }),
      whenApplied: (index: number, _: number, callback: (isApplied: boolean) => void) =>
        callback(index === 0 || isApplied),
    },
  };
  const manager = {
    keepAlive: () => [{ lease: 1, ttlMs: 0 }],
    canRenewEarly: () => false,
    replicate: () => undefined,
    expiryIndex: () => endsAt,
    hasEnded: () => (state.states['leases'] as { granted: { size: number } }).granted.size === 0,
  };
  const queries = new QueryExecutor({ ...context, leases: manager } as never);
  const reply = await queries.run('leases.keepAlive', { leases: [1] }, byQuorum);
  return 'refused' in reply ? reply.refused.reason : reply.answer;
}

test('leases.keepAlive reports a lease as expired only after the log entry that ends the lease is applied, and returns notLeader before', async t => {
  const state = withLease();
  // The expiry is not proposed yet, or this server has just lost leadership.
  t.is(await keepAlive({ state, endsAt: undefined }), 'notLeader');
  // The expiry entry was lost in a leader change, or a renewal was applied before it.
  t.is(await keepAlive({ state, endsAt: 9, isApplied: false }), 'notLeader');
  t.is(await keepAlive({ state, endsAt: 9 }), 'notLeader');
  const expiredResult = { leases: [{ lease: 1, ttlMs: 0 }] };
  t.deepEqual(
    await keepAlive({ state: createReplicatedState(), endsAt: undefined }),
    expiredResult,
  );
});
