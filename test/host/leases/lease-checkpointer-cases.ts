import assert from 'node:assert/strict';
import { setImmediate as flushPromises } from 'node:timers/promises';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import { LeaseManager } from '../../../src/host/leases/lease-manager.ts';
import { QueryExecutor } from '../../../src/host/queries.ts';
import { keepAliveMarginMs, type LeasesState } from '../../../src/machines/leases/lease-table.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  captureState,
  StateBuilder,
} from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
  replaceState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import type { Case } from '../../fixtures/cases.ts';

type Proposal = { payload: Uint8Array; wallMs: number; onApplied?: (isApplied: boolean) => void };

/**
 * Simulates successive leaders of one log with a manual clock. Proposals stay pending until
 * `commit` is called.
 */
export class FakeLeader {
  readonly state = createReplicatedState();
  readonly manager: LeaseManager;
  readonly traffic = { entries: 0, bytes: 0 };
  nowMs = 0;
  isOverloaded = false;
  readonly #queries: QueryExecutor;
  readonly #pending: Proposal[] = [];
  readonly #timers = new Set<{ atMs: number; run: () => void }>();
  #term = 1;
  #onAdvance = (): void => undefined;

  constructor() {
    const position = () => ({ term: this.#term });
    const view = () => ({
      role: 'leader',
      ...position(),
      positionAt: position,
      stamp: () => this.nowMs,
    });
    const requests = {
      onAdvance: (run: () => void) => {
        this.#onAdvance = run;
      },
      propose: ([payload]: [Uint8Array], reply: (answer: object) => void) => {
        if (this.isOverloaded) return reply({ type: 'refused' });
        const proposal = { payload, wallMs: this.nowMs };
        this.#pending.push(proposal);
        this.traffic.entries += 1;
        this.traffic.bytes += payload.length;
        reply({ type: 'appended', position: proposal });
      },
      appliedAt: (proposal: Proposal, onApplied: () => void) =>
        Object.assign(proposal, { onApplied }),
      committedAt: () => undefined,
      confirmLeadership: (reply: (answer: object) => void) => reply({ type: 'readable', index: 0 }),
      whenApplied: (_index: number, _applied: number, run: (is: boolean) => void) => run(true),
    };
    const after = (delayMs: number, run: () => void) => {
      const timer = { atMs: this.nowMs + delayMs, run };
      this.#timers.add(timer);
      return () => this.#timers.delete(timer);
    };
    const host = { view, now: () => this.nowMs, checkClock: () => true };
    const context = { applyLoop: this, host, requests, timers: { after }, counters: {} };
    this.state.level = servedLevelMin;
    this.manager = new LeaseManager(context as never);
    this.#queries = new QueryExecutor({ ...context, leases: this.manager } as never);
    this.manager.start();
  }

  get leases(): LeasesState {
    return this.state.states['leases'] as LeasesState;
  }

  propose(...operations: Operation[]): this {
    const payload = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    this.#pending.push({ payload, wallMs: this.nowMs });
    return this;
  }

  commit(): this {
    for (let next = this.#pending.shift(); next; next = this.#pending.shift()) {
      const index = this.state.appliedIndex + 1;
      applyEntry(this.state, { ...next, kind: 'command', term: this.#term, index });
      next.onApplied?.(true);
      this.#onAdvance();
    }
    return this;
  }

  /** Lets time pass, runs the timers and commits what they propose. */
  wait(durationMs: number): this {
    const endMs = this.nowMs + durationMs;
    for (this.commit(); ; this.commit()) {
      const [next] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > endMs) break;
      this.#timers.delete(next);
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
    }
    this.nowMs = endMs;
    return this;
  }

  /**
   * Simulates a leader change: uncommitted entries are lost, and the new leader starts from a
   * snapshot.
   */
  changeLeader(): this {
    for (const { onApplied } of this.#pending.splice(0)) onApplied?.(false);
    const builder = new StateBuilder();
    for (const record of captureState(this.state)) builder.add(record);
    replaceState(this.state, builder.finish());
    this.#term += 1;
    this.#onAdvance();
    return this;
  }

  /** Sends a keep-alive, and returns a function that reads its current outcome. */
  async keepAlive(leases = [1]): Promise<() => Promise<string>> {
    const options = { consistency: 'quorum', maxStalenessMs: 0, minIndex: 0 } as const;
    const outcome = this.#queries
      .run('leases.keepAlive', { leases }, options)
      .then(({ answer }) => (answer?.leases[0]?.ttlMs ? 'confirmed' : 'failed'));
    await flushPromises();
    return () => Promise.race([outcome, flushPromises('waiting')]);
  }
}

const withLease = (ttlMs: number): FakeLeader =>
  new FakeLeader().propose({ op: 'leases.grant', ttlMs }).commit();

const acquire = (ttlMs: number): Operation => ({
  ...{ op: 'keys.acquire', lock: 'lock', holder: 'ada' },
  ...{ ttlMs, lease: undefined, waits: false },
});

export const leaseCheckpointCases: readonly Case[] = [
  {
    title: 'a lease ends on time although the leader changes more often than its TTL',
    run: () => {
      const leader = withLease(8000).wait(2000).propose({ op: 'leases.grant', ttlMs: 6000 });
      leader.wait(1000).changeLeader().wait(3000).changeLeader();
      assert.equal(leader.wait(1999).leases.granted.size, 2);
      assert.equal(leader.wait(1).leases.granted.size, 0);
      assert.equal(leader.leases.deadlines.size, 0);
      const { entries } = leader.traffic;
      assert.equal(leader.wait(600_000).traffic.entries, entries);
    },
  },
  {
    title:
      'a keep-alive for a checkpointed lease is confirmed only once it would survive a leader change',
    run: async () => {
      const leader = withLease(8000).wait(6000);
      const lostKeepAlive = await leader.keepAlive();
      assert.equal(await lostKeepAlive(), 'waiting');
      leader.changeLeader().commit();
      assert.equal(await lostKeepAlive(), 'failed');
      const retriedKeepAlive = await leader.keepAlive();
      leader.commit();
      assert.equal(await retriedKeepAlive(), 'confirmed');
      assert.equal(leader.changeLeader().manager.remainingMs(1), 8000);
    },
  },
  {
    title:
      'a lease keep-alive is not confirmed while the new leader’s first command is still uncommitted',
    run: async () => {
      const leader = withLease(600_000);
      await leader.keepAlive();
      leader.commit().changeLeader();
      leader.nowMs += keepAliveMarginMs + 5000;
      await leader.keepAlive();
      assert.equal(leader.commit().changeLeader().manager.remainingMs(1), 600_000);
    },
  },
  {
    title: 'regular keep-alives never wait for a commit, and the lease expires after they stop',
    run: async () => {
      const leader = withLease(30_000);
      await leader.keepAlive();
      for (let count = 0; count < 40; count += 1) {
        const outcome = await leader.wait(10_000).keepAlive();
        assert.equal(await outcome(), 'confirmed');
      }
      for (let count = 0; count < 20; count += 1) leader.wait(10_000).changeLeader();
      assert.equal(leader.leases.granted.size, 0);
    },
  },
  {
    title: 'a lease renewal that is still being replicated does not undo a later keep-alive',
    run: async () => {
      const leader = new FakeLeader().propose(acquire(8000)).commit();
      const token = leader.state.token;
      await leader.keepAlive();
      leader.commit().propose({ op: 'keys.renew', lock: 'lock', token, ttlMs: 8000 });
      leader.nowMs += 3000;
      assert.equal(await (await leader.keepAlive())(), 'confirmed');
      assert.equal(leader.propose().commit().changeLeader().manager.remainingMs(1), 8000);
      leader.propose({ op: 'keys.renew', lock: 'lock', token, ttlMs: 5000 }).wait(2000);
      assert.equal(leader.changeLeader().manager.remainingMs(1), 3000);
    },
  },
  {
    title: 'lease checkpoints resume after the leader has rejected proposals',
    run: async () => {
      const leader = withLease(8000);
      leader.isOverloaded = true;
      assert.equal(await (await leader.wait(2000).keepAlive())(), 'failed');
      leader.isOverloaded = false;
      assert.equal(leader.wait(3000).changeLeader().manager.remainingMs(1), 3000);
    },
  },
  {
    title: 'lease holders get time to renew after an election and after an event-loop stall',
    run: () => {
      const newLeader = withLease(8000).wait(7900).propose().commit().changeLeader();
      assert.equal(newLeader.manager.remainingMs(1), 1000);
      const stalledLeader = withLease(8000);
      stalledLeader.nowMs += 20_000;
      const remainingMs = stalledLeader.propose().commit().manager.remainingMs(1) ?? 0;
      assert.ok(remainingMs >= 7200 && remainingMs <= 8000, `${remainingMs} ms remain`);
    },
  },
  {
    title: 'a lease has its full TTL again after the cluster is restored from a backup',
    run: () => {
      const leader = withLease(8000).wait(6000);
      replaceState(leader.state, createRestoredState(leader.state, 1e12));
      assert.equal(leader.changeLeader().manager.remainingMs(1), 8000);
    },
  },
];
