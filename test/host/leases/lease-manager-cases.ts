import assert from 'node:assert/strict';
import { DeadlineHeap } from '../../../src/common/collections/deadline-heap.ts';
import { LeaseKeeper } from '../../../src/host/leases/lease-manager.ts';
import type { KeysState } from '../../../src/machines/kv/state.ts';
import { decodeCommand, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { alone, only } from '../../fixtures/commands.ts';

/** Creates a fake leader that applies its proposals immediately, unless `defersApply` is set. */
function leader(startAtMs = 1000) {
  const state = createReplicatedState();
  const world = {
    nowMs: startAtMs,
    term: 1,
    role: 'leader',
    holdsBack: false,
    hasSlept: false,
    isBusy: false,
  };
  const timers = new Set<{ atMs: number; run: () => void }>();
  const ended: number[] = [];
  const heldBack: (() => void)[] = [];
  const terms: number[] = [];
  let advanced = (): void => undefined;
  let index = 0;
  let sequence = 0;
  const apply = (payload: Uint8Array): void => {
    index += 1;
    terms[index] = world.term;
    const entry = { term: world.term, wallMs: world.nowMs, kind: 'command' as const };
    applyEntry(state, { ...entry, index, payload });
    const command = decodeCommand(payload);
    const [operation] = command.type === 'tick' ? command.operations : [];
    if (operation?.op === 'leases.expire') ended.push(...operation.leases.map(one => one.lease));
    advanced();
  };
  const context = {
    applyLoop: { state },
    host: {
      view: () => ({
        role: world.role,
        term: world.term,
        positionAt: (at: number) => ({ index: at, term: terms[at] }),
      }),
      now: () => world.nowMs,
      checkClock: () => !world.hasSlept,
    },
    requests: {
      onAdvance: (run: () => void) => {
        advanced = run;
        return () => undefined;
      },
      propose: ([payload]: Uint8Array[], tell: (answer: object) => void) => {
        if (world.isBusy) return tell({ type: 'refused' });
        const takeEffect = (): void => payload && apply(payload);
        if (world.holdsBack) heldBack.push(takeEffect);
        tell({ type: 'appended', position: { term: world.term, index: index + 1 } });
        if (!world.holdsBack) takeEffect();
      },
      appliedAt: (_: unknown, tell: (isApplied: boolean) => void) =>
        heldBack.push(() => tell(true)),
    },
    timers: {
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: world.nowMs + delayMs, run };
        timers.add(timer);
        return () => timers.delete(timer);
      },
    },
  };
  const keeper = new LeaseKeeper(context as never);
  keeper.start();
  apply(encodeCommand({ type: 'openSession', nonce: 'n' }));
  return {
    world,
    state,
    keeper,
    ended,
    heldBack,
    write(...operations: Operation[]): void {
      sequence += 1;
      apply(encodeCommand(alone({ session: 1, sequence }, only(...operations))));
    },
    /** Advances the clock, running each timer on time. */
    passTo(nowMs: number): void {
      for (;;) {
        const due = [...timers].filter(({ atMs }) => atMs <= nowMs);
        const [next] = due.sort((a, b) => a.atMs - b.atMs);
        if (next === undefined) break;
        timers.delete(next);
        world.nowMs = Math.max(world.nowMs, next.atMs);
        next.run();
      }
      world.nowMs = Math.max(world.nowMs, nowMs);
    },
    /** Simulates an event-loop stall: advances the clock first, then runs the overdue timers. */
    standStillTo(nowMs: number): void {
      world.nowMs = nowMs;
      for (const timer of [...timers]) {
        if (timer.atMs > nowMs) continue;
        timers.delete(timer);
        timer.run();
      }
    },
    /** Applies an empty entry. */
    advance: () =>
      apply(encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] })),
  };
}

const keysOf = ({ states }: ReplicatedState): number => (states['keys'] as KeysState).keys.size;

const byNumber = (a: number, b: number): number => a - b;

const grant = (ttlMs: number): Operation => ({ op: 'leases.grant', ttlMs });

/** Returns the peak size of any deadline heap while `run` executes. */
function mostDeadlines(run: () => void): number {
  const { add } = DeadlineHeap.prototype;
  let most = 0;
  DeadlineHeap.prototype.add = function counted(deadline) {
    add.call(this, deadline);
    most = Math.max(most, this.size);
  };
  try {
    run();
  } finally {
    DeadlineHeap.prototype.add = add;
  }
  return most;
}

export const leaseKeeperCases: readonly Case[] = [
  {
    title: 'a lease expires exactly at its deadline',
    play: () => {
      const { write, passTo, ended } = leader();
      write(grant(500));
      passTo(1499);
      assert.deepEqual(ended, []);
      passTo(1500);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'a keep-alive extends a lease by its full TTL from the arrival of the request',
    play: () => {
      const { write, passTo, ended, keeper } = leader();
      write(grant(500));
      passTo(1400);
      assert.deepEqual(keeper.keepAlive([1, 7], 1390), [
        { lease: 1, ttlMs: 500 },
        { lease: 7, ttlMs: 0 },
      ]);
      passTo(1889);
      assert.deepEqual(ended, []);
      passTo(1890);
      assert.deepEqual(ended, [1]);
      assert.deepEqual(keeper.keepAlive([1], 1890), [{ lease: 1, ttlMs: 0 }]);
    },
  },
  {
    title: 'a renewal through the log restarts the TTL',
    play: () => {
      const { write, passTo, ended } = leader();
      const put = { op: 'keys.put', value: 'v', type: 't', lease: undefined, wantsPrevious: false };
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      passTo(1400);
      write({ ...put, key: 'k', ttlMs: 300 } as never);
      passTo(1699);
      assert.deepEqual(ended, []);
      passTo(1700);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'without checkpoints, a new leader restarts the TTL of every lease',
    play: () => {
      const { write, passTo, world, ended, advance, keeper } = leader();
      write(grant(500));
      passTo(1400);
      world.role = 'follower';
      advance();
      assert.equal(keeper.remainingMs(1), undefined);
      assert.deepEqual(keeper.keepAlive([1], 1400), [{ lease: 1, ttlMs: 0 }]);
      passTo(5000);
      assert.deepEqual(ended, [], 'a follower expires no leases');
      world.role = 'leader';
      world.term = 2;
      assert.equal(
        keeper.remainingMs(1),
        undefined,
        'tracking starts only after an entry of the current term is applied',
      );
      advance();
      assert.equal(keeper.remainingMs(1), 500);
      passTo(5499);
      assert.deepEqual(ended, []);
      passTo(5500);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'lease TTLs restart when the term changes even if no step-down was observed',
    play: () => {
      const { write, passTo, world, ended, advance } = leader();
      write(grant(500));
      passTo(1400);
      world.term = 3;
      advance();
      passTo(1899);
      assert.deepEqual(ended, []);
      passTo(1900);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'a rejected expiry proposal is retried until the lease ends',
    play: () => {
      const { write, passTo, world, ended } = leader();
      write(grant(500));
      world.isBusy = true;
      passTo(1950);
      assert.deepEqual(ended, []);
      world.isBusy = false;
      passTo(2100);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'a lease renewed while its expiry is in flight survives until its new deadline',
    play: () => {
      const { write, passTo, world, heldBack, state } = leader();
      const put = { op: 'keys.put', value: 'v', type: 't', lease: undefined, wantsPrevious: false };
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      world.holdsBack = true;
      passTo(1500);
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      world.holdsBack = false;
      for (const run of heldBack.splice(0)) run();
      assert.equal(keysOf(state), 1);
      passTo(1999);
      assert.equal(keysOf(state), 1);
      passTo(2500);
      for (const run of heldBack.splice(0)) run();
      assert.equal(keysOf(state), 0);
    },
  },
  {
    title: 'deadlines of revoked leases are removed from the heap, and live ones remain',
    play: () => {
      const { write, passTo, ended } = leader();
      const most = mostDeadlines(() => {
        write(grant(500));
        for (let lease = 2; lease < 3000; lease += 1) {
          write(grant(100_000));
          write({ op: 'leases.revoke', leases: [lease] });
        }
      });
      assert.ok(most < 2000);
      passTo(1500);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'lease TTLs restart after an event-loop stall',
    play: () => {
      const { write, passTo, standStillTo, ended } = leader();
      write(grant(500));
      standStillTo(1700);
      assert.deepEqual(ended, []);
      passTo(2199);
      assert.deepEqual(ended, []);
      passTo(2200);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'lease TTLs restart after a suspend that the monotonic clock did not count',
    play: () => {
      const { write, passTo, world, ended } = leader();
      write(grant(500));
      world.hasSlept = true;
      passTo(1500);
      assert.deepEqual(ended, []);
      world.hasSlept = false;
      passTo(2000);
      assert.deepEqual(ended, [1]);
    },
  },
  {
    title: 'a keep-alive returns a TTL of 0 once the expiry has been proposed',
    play: () => {
      const { write, passTo, world, ended, keeper, heldBack, state } = leader();
      write(grant(500));
      world.holdsBack = true;
      passTo(1500);
      assert.deepEqual(keeper.keepAlive([1], 1500), [{ lease: 1, ttlMs: 0 }]);
      assert.deepEqual(ended, []);
      assert.equal(keeper.endingAt(1), state.appliedIndex + 1, 'the expiry is the next entry');
      assert.equal(keeper.isOver(1), false);
      world.holdsBack = false;
      for (const run of heldBack.splice(0)) run();
      assert.deepEqual(ended, [1]);
      assert.equal(keeper.endingAt(1), undefined);
      assert.equal(keeper.isOver(1), true);
    },
  },
  {
    title: 'leases with different TTLs each expire at their own deadline',
    play: () => {
      const { write, passTo, ended } = leader();
      const ttlsMs = Array.from({ length: 60 }, (_, place) => 10 * (1 + ((37 * place) % 61)));
      for (const ttlMs of ttlsMs) write(grant(ttlMs));
      for (let ageMs = 5; ageMs < 700; ageMs += 10) {
        passTo(1000 + ageMs);
        const over = ttlsMs.flatMap((ttlMs, place) => (ttlMs <= ageMs ? [place + 1] : []));
        assert.deepEqual([...ended].sort(byNumber), over);
      }
    },
  },
  {
    title: '2,500 leases with the same deadline each expire exactly once',
    play: () => {
      const { write, passTo, ended } = leader();
      for (let count = 0; count < 25; count += 1) {
        write(...Array.from({ length: 100 }, () => grant(500)));
      }
      passTo(1500);
      assert.equal(new Set(ended).size, 2500);
      assert.equal(ended.length, 2500);
    },
  },
];
