import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';
import { scheduler } from '../../src/common/scheduling/scheduler.ts';
import type { Entry, MonotonicMs, WallMs } from '../../src/consensus/state/types.ts';
import { Host } from '../../src/host/core/host.ts';
import type { HostContext } from '../../src/host/core/host-context.ts';
import { PendingRequests } from '../../src/host/core/pending-requests.ts';
import { ExpiryTicker } from '../../src/host/expiry.ts';
import { defaultJobsMaxBytes } from '../../src/machines/jobs/state.ts';
import {
  defaultHistoryLimits,
  type KeysState,
  keysSlot,
  oldestRevision,
} from '../../src/machines/kv/state.ts';
import { type Command, decodeCommand, encodeCommand } from '../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  stateLimits,
} from '../../src/machines/runtime/replicated-state.ts';
import { makeLeader, replica } from '../consensus/fixtures.ts';
import type { Case } from '../fixtures/cases.ts';

/** A leader with a manual clock. Its entries stay pending until `commit` is called. */
class Leader {
  readonly replica = replica({ terms: [1] });
  readonly state: ReplicatedState;
  readonly ticks: Command[] = [];
  timersSet = 0;
  readonly expiry: ExpiryTicker;
  readonly #host: Host;
  readonly #requests: PendingRequests;
  #nowMs = 1000;
  #timers: { readonly atMs: number; readonly run: () => void }[] = [];
  #pendingEntries: Entry[] = [];

  constructor({
    ageMs = 0,
    idempotencyMaxBytes = stateLimits.idempotency.maxBytes,
    duePerEntryMax = stateLimits.duePerEntryMax,
  } = {}) {
    this.state = createReplicatedState({ ...stateLimits, duePerEntryMax });
    makeLeader(this.replica, this.#nowMs);
    const clock = {
      monotonicNow: () => this.#nowMs as MonotonicMs,
      wallNow: () => (5_000_000 + this.#nowMs) as WallMs,
    };
    const timers = {
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: this.#nowMs + delayMs, run };
        this.timersSet += 1;
        this.#timers.push(timer);
        return () => {
          this.#timers = this.#timers.filter(other => other !== timer);
        };
      },
      yieldToEventLoop: () => Promise.resolve(),
      scheduler,
      slice: () => () => false,
    };
    // Disable the host's timers, so that only expiry timers are counted.
    this.#host = new Host(this.replica, {
      clock,
      timers: { ...timers, after: () => () => undefined },
    });
    this.#requests = new PendingRequests(this.#host, timers, () => true);
    const context = { host: this.#host, requests: this.#requests, timers };
    const applyLoop = { state: this.state };
    this.expiry = new ExpiryTicker({ ...context, applyLoop } as unknown as HostContext, {
      idempotencyMaxBytes,
      history: { ...defaultHistoryLimits, ageMs },
      jobsMaxBytes: defaultJobsMaxBytes,
    });
    this.#host.start(effects => {
      for (const effect of effects) {
        if (effect.type === 'answered') this.#requests.answered(effect);
        else if (effect.type === 'deposed') this.#requests.deposed(effect);
        else if (effect.type === 'append') this.#pendingEntries.push(...effect.entries);
      }
    });
    this.expiry.start();
  }

  get timerCount(): number {
    return this.#timers.length;
  }

  get oldestRevision(): number {
    return oldestRevision(this.state.states[keysSlot.name] as KeysState);
  }

  propose(...commands: readonly Command[]): void {
    this.#requests.propose(commands.map(encodeCommand), () => undefined);
  }

  /** Commits all pending entries and applies them as one batch. */
  commit(): void {
    const entries = this.#pendingEntries;
    this.#pendingEntries = [];
    for (const entry of entries) {
      const command = entry.kind === 'noop' ? undefined : decodeCommand(entry.payload);
      if (command?.type === 'tick') this.ticks.push(command);
      this.#requests.applied(entry, applyEntry(this.state, entry));
    }
    this.#requests.advanced(this.state.appliedIndex);
  }

  advanceTime(durationMs: number): void {
    this.#nowMs += durationMs;
    const dueTimers = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs);
    this.#timers = this.#timers.filter(({ atMs }) => atMs > this.#nowMs);
    for (const { run } of dueTimers) run();
  }
}

let sequence = 0;
const set = (session: number, name: string): Command => {
  sequence += 1;
  const key = encodeUtf8(name);
  const putOptions = { ttlMs: undefined, lease: undefined, wantsPrevious: false };
  const put = { op: 'keys.put', key, value: key, type: 'text/plain', ...putOptions } as const;
  const transaction = { compare: [], success: [put], failure: [] };
  const items = [{ sequence, idempotency: undefined, transaction }];
  return { type: 'transact', session, ackedBelow: sequence, items };
};

function openSession(leader: Leader): number {
  leader.propose({ type: 'openSession', nonce: 'n' });
  leader.commit();
  const session = leader.state.appliedIndex;
  // Commit the tick that replicates the configured limits, if there is one.
  leader.commit();
  return session;
}

export const expiryCases: readonly Case[] = [
  {
    title: 'the leader caps history and idempotency records at their shares of the memory quota',
    run: () => {
      const leader = new Leader();
      leader.propose({ type: 'setQuota', quotaBytes: 8000 });
      for (let round = 0; round < 3; round += 1) leader.commit();
      assert.equal((leader.state.states[keysSlot.name] as KeysState).limits.bytesMax, 1000);
      assert.equal(leader.state.idempotency.maxBytes, 2000);
      assert.equal(leader.ticks.length, 1);
    },
  },
  {
    title:
      'the leader sets no timer and proposes no expiry command when no stored record can expire',
    run: () => {
      const leader = new Leader();
      const session = openSession(leader);
      leader.propose(set(session, 'a'));
      leader.commit();
      leader.advanceTime(24 * 60 * 60 * 1000);
      assert.equal(leader.timersSet, 0);
      assert.deepEqual(leader.ticks, []);
    },
  },
  {
    title:
      'the leader keeps one timer for the next record to expire and proposes an expiry command when the timer fires',
    run: () => {
      const leader = new Leader({ ageMs: 4000 });
      const session = openSession(leader);
      assert.equal(leader.ticks.length, 1, 'one tick replicates the history limits');
      for (let round = 0; round < 10; round += 1) {
        leader.propose(set(session, 'd'));
        leader.commit();
      }
      assert.equal(leader.timersSet, 1, 'later deadlines do not reset the timer');
      leader.advanceTime(4999);
      leader.commit();
      assert.equal(leader.ticks.length, 1);
      leader.advanceTime(1);
      leader.commit();
      assert.equal(leader.ticks.length, 2);
      assert.equal(leader.oldestRevision, 10);
      leader.expiry.stop();
      assert.equal(leader.timerCount, 0);
    },
  },
  {
    title:
      'the leader proposes expiry commands one at a time until all expired records are removed',
    run: () => {
      const leader = new Leader({ ageMs: 4000, duePerEntryMax: 40 });
      const session = openSession(leader);
      for (let round = 0; round < 100; round += 1) leader.propose(set(session, 'd'));
      leader.commit();
      leader.advanceTime(5000);
      for (const oldest of [40, 80, 100]) {
        leader.commit();
        assert.equal(leader.oldestRevision, oldest);
      }
      assert.equal(leader.ticks.length, 4, 'one tick sets the limits, and three compact history');
      leader.commit();
      assert.equal(leader.ticks.length, 4);
    },
  },
  {
    title: 'the leader replicates its configured idempotency size limit once',
    run: () => {
      const idempotencyMaxBytes = 2 * 1024 * 1024;
      const leader = new Leader({ idempotencyMaxBytes });
      leader.commit();
      leader.commit();
      leader.commit();
      assert.deepEqual(leader.ticks, [{ type: 'tick', idempotencyMaxBytes, operations: [] }]);
      assert.equal(leader.state.idempotency.maxBytes, idempotencyMaxBytes);
    },
  },
  {
    title: 'the timer for expiring stored records is cancelled when the leader steps down',
    run: () => {
      const leader = new Leader({ ageMs: 1000 });
      const session = openSession(leader);
      leader.propose(set(session, 'a'));
      leader.commit();
      assert.equal(leader.timerCount, 1);
      leader.replica.role = 'follower';
      leader.replica.leadership = undefined;
      leader.commit();
      assert.equal(leader.timerCount, 0);
    },
  },
];
