import test from 'ava';
import { Queries } from '../../src/host/queries.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../src/machines/runtime/replicated-state.ts';
import { alone, only } from '../fixtures/commands.ts';

const byQuorum = { consistency: 'quorum', maxStalenessMs: 0, minIndex: 0 } as const;

/** The log has granted lease 1, and nobody has ended it. */
function withLease(): ReplicatedState {
  const state = createReplicatedState();
  const commands = [
    { type: 'openSession', nonce: 'n' } as const,
    alone({ session: 1, sequence: 1 }, only({ op: 'leases.grant', ttlMs: 500 })),
  ];
  commands.forEach((command, place) => {
    const at = { term: 1, index: place + 1, wallMs: 1000, kind: 'command' } as const;
    applyEntry(state, { ...at, payload: encodeCommand(command) });
  });
  return state;
}

/** Asks a leader to keep lease 1 alive; its own count says that the lease is over. */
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
      confirmLeadership: (tell: (answer: object) => void) => tell({ type: 'readable', index: 0 }),
      whenApplied: (index: number, _: number, tell: (isApplied: boolean) => void) =>
        tell(index === 0 || isApplied),
    },
  };
  const keeper = {
    keepAlive: () => [{ lease: 1, ttlMs: 0 }],
    replicate: () => undefined,
    endingAt: () => endsAt,
    isOver: () => (state.states['leases'] as { granted: { size: number } }).granted.size === 0,
  };
  const queries = new Queries({ ...context, leases: keeper } as never);
  const reply = await queries.ask('leases.keepAlive', { leases: [1] }, byQuorum);
  return 'refused' in reply ? reply.refused.reason : reply.answer;
}

test('nobody is told that a lease is over before the log has ended it', async t => {
  const state = withLease();
  // Its end waits to be proposed, or this server has just been deposed and counts no more.
  t.is(await keepAlive({ state, endsAt: undefined }), 'notLeader');
  // The entry of its end was lost with this leader; or another one, that renews it, came before.
  t.is(await keepAlive({ state, endsAt: 9, isApplied: false }), 'notLeader');
  t.is(await keepAlive({ state, endsAt: 9 }), 'notLeader');
  const ended = { leases: [{ lease: 1, ttlMs: 0 }] };
  t.deepEqual(await keepAlive({ state: createReplicatedState(), endsAt: undefined }), ended);
});
