import { LeaseManager } from '../../../src/host/leases/lease-manager.ts';
import { decodeCommand, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { transactCommand, txn } from '../../fixtures/commands.ts';

function findOperation(payload: Uint8Array | undefined): Operation | undefined {
  const command = payload && decodeCommand(payload);
  return command?.type === 'tick' ? command.operations[0] : undefined;
}

/** Creates a fake leader that applies its proposals immediately, unless `defersApply` is set. */
export function createLeader(startAtMs = 1000) {
  const state = createReplicatedState();
  const world = {
    nowMs: startAtMs,
    term: 1,
    role: 'leader',
    defersApply: false,
    hasSlept: false,
    isBusy: false,
    isSliceOver: false,
    isApplyPaused: false,
  };
  const timers = new Set<{ atMs: number; run: () => void }>();
  const endedLeases: number[] = [];
  const expirySizes: number[] = [];
  const deferredTasks: (() => void)[] = [];
  const entryWaiters: ((isApplied: boolean) => void)[] = [];
  const terms: number[] = [];
  let notifyApplied = (): void => undefined;
  let index = 0;
  let sequence = 0;
  const apply = (payload: Uint8Array): void => {
    index += 1;
    terms[index] = world.term;
    const entry = { term: world.term, wallMs: world.nowMs, kind: 'command' as const };
    applyEntry(state, { ...entry, index, payload });
    const operation = findOperation(payload);
    if (operation?.op === 'leases.expire') {
      endedLeases.push(...operation.leases.map(item => item.lease));
      expirySizes.push(operation.leases.length);
      entryWaiters.shift()?.(true);
    }
    notifyApplied();
  };
  const context = {
    applyLoop: {
      state,
      isSliceOver: () => world.isSliceOver,
      get isPaused() {
        return world.isApplyPaused;
      },
    },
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
        notifyApplied = run;
        return () => undefined;
      },
      propose: ([payload]: Uint8Array[], callback: (answer: object) => void) => {
        // Checkpoints have their own cases, and stay in flight here.
        if (findOperation(payload)?.op === 'leases.checkpoint') return;
        if (world.isBusy) return callback({ type: 'refused' });
        const takeEffect = (): void => payload && apply(payload);
        if (world.defersApply) deferredTasks.push(takeEffect);
        callback({ type: 'appended', position: { term: world.term, index: index + 1 } });
        if (!world.defersApply) takeEffect();
      },
      appliedAt: (_: unknown, callback: (isApplied: boolean) => void) =>
        entryWaiters.push(callback),
    },
    timers: {
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: world.nowMs + delayMs, run };
        timers.add(timer);
        return () => timers.delete(timer);
      },
    },
  };
  const manager = new LeaseManager(context as never);
  manager.start();
  apply(encodeCommand({ type: 'openSession', nonce: 'n' }));
  return {
    world,
    state,
    manager,
    ended: endedLeases,
    expirySizes,
    deferred: deferredTasks,
    write(...operations: Operation[]): void {
      sequence += 1;
      apply(encodeCommand(transactCommand({ session: 1, sequence }, txn(...operations))));
    },
    /** Advances the clock, running each timer on time. */
    advanceTo(nowMs: number): void {
      for (;;) {
        const dueTimers = [...timers].filter(({ atMs }) => atMs <= nowMs);
        const [next] = dueTimers.sort((a, b) => a.atMs - b.atMs);
        if (next === undefined) break;
        timers.delete(next);
        world.nowMs = Math.max(world.nowMs, next.atMs);
        next.run();
      }
      world.nowMs = Math.max(world.nowMs, nowMs);
    },
    /** Simulates an event-loop stall: advances the clock first, then runs the overdue timers. */
    stallUntil(nowMs: number): void {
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
