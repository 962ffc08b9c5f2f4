import test from 'ava';
import { systemTimers } from '../../../src/common/scheduling/system-timers.ts';
import type { LogIndex } from '../../../src/common/types.ts';
import { ApplyLoop } from '../../../src/host/core/apply-loop.ts';
import { getKeysState } from '../../../src/machines/etcd/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { MemoryStore } from '../../../src/storage/log/memory-store.ts';
import { makeEntries } from '../../consensus/fixtures.ts';
import { until } from '../../fixtures/until.ts';
import { createLeasedLog } from '../../machines/leases/prepared-deletion-cases.ts';

/** Longer than one time slice of the apply loop. */
const busyMs = 8;

function busyWait(): void {
  const endsAt = performance.now() + busyMs;
  while (performance.now() < endsAt);
}

const rethrow = (error: Error): void => {
  throw error;
};

const createLog = (count: number): MemoryStore => {
  const noopListener = { persisted: () => undefined, failed: () => undefined };
  const log = new MemoryStore(noopListener);
  const noops = makeEntries(Array.from({ length: count }, () => 1));
  log.append(
    noops.map(entry => ({ ...entry, kind: 'noop' as const })),
    0,
  );
  return log;
};

test('the apply loop yields to the event loop after each log entry that takes longer to apply than its time budget', async t => {
  const order: string[] = [];
  const listener = {
    applied: ({ index }: { index: number }) => {
      order.push(`${index}`);
      setImmediate(() => order.push('turn'));
      busyWait();
    },
    advanced: () => undefined,
    failed: rethrow,
  };
  const loop = new ApplyLoop(createReplicatedState(), createLog(4), systemTimers, listener);
  loop.applyUpTo(4 as LogIndex);
  await until('all entries are applied', () => order.filter(item => item === 'turn').length === 4);
  t.deepEqual(order, ['1', 'turn', '2', 'turn', '3', 'turn', '4', 'turn']);
});

test('the apply loop uses longer time slices only while it is far behind', async t => {
  let appliedCount = 0;
  // Each entry takes one millisecond of virtual time.
  const slice = (maxMs: number) => {
    const endsAt = appliedCount + maxMs;
    return () => appliedCount >= endsAt;
  };
  const sliceEnds: number[] = [];
  const timers = { ...systemTimers, slice };
  const loop = new ApplyLoop(createReplicatedState(), createLog(560), timers, {
    failed: rethrow,
    applied: () => {
      appliedCount += 1;
    },
    advanced: index => sliceEnds.push(index),
  });
  loop.applyUpTo(560 as LogIndex);
  await until('all entries are applied', () => appliedCount === 560);
  t.deepEqual(sliceEnds.slice(0, 5), [25, 50, 75, 80, 85]);
});

test('the apply loop skips log entries covered by a snapshot that was installed while it yielded to the event loop', async t => {
  const appliedIndexes: number[] = [];
  const loop: ApplyLoop = new ApplyLoop(createReplicatedState(), createLog(6), systemTimers, {
    failed: rethrow,
    applied: ({ index }) => {
      appliedIndexes.push(index);
      busyWait();
    },
    advanced: index => {
      if (index !== 2) return;
      setImmediate(() => loop.replace({ ...createReplicatedState(), appliedIndex: 4 }));
    },
  });
  loop.applyUpTo(6 as LogIndex);
  await until('all entries are applied', () => loop.state.appliedIndex === 6);
  t.deepEqual(appliedIndexes, [1, 2, 5, 6]);
});

test('the apply loop applies no further log entries after stop() is called', async t => {
  const appliedIndexes: number[] = [];
  let stopPromise: Promise<void> | undefined;
  const loop: ApplyLoop = new ApplyLoop(createReplicatedState(), createLog(6), systemTimers, {
    failed: rethrow,
    applied: ({ index }) => {
      appliedIndexes.push(index);
      busyWait();
    },
    advanced: index => {
      if (index === 2) stopPromise = loop.stop();
    },
  });
  loop.applyUpTo(6 as LogIndex);
  await until('stop is called', () => stopPromise !== undefined);
  await stopPromise;
  t.deepEqual(appliedIndexes, [1, 2]);
});

test('an entry committed just as the apply loop exits is still applied', async t => {
  const loop: ApplyLoop = new ApplyLoop(createReplicatedState(), createLog(2), systemTimers, {
    failed: rethrow,
    applied: () => undefined,
    advanced: index => {
      if (index === 1) queueMicrotask(() => loop.applyUpTo(2 as LogIndex));
    },
  });
  loop.applyUpTo(1 as LogIndex);
  await until('the second entry is applied', () => loop.state.appliedIndex === 2);
  t.is(loop.state.appliedIndex, 2);
});

test('the apply loop reads the log again when a read of committed entries returns none', async t => {
  const log = createLog(3);
  let emptyReadsLeft = 2;
  const originalRead = log.read.bind(log);
  log.read = range => {
    emptyReadsLeft -= 1;
    return emptyReadsLeft >= 0 ? Promise.resolve([]) : originalRead(range);
  };
  const listener = { failed: rethrow, applied: () => undefined, advanced: () => undefined };
  const loop = new ApplyLoop(createReplicatedState(), log, systemTimers, listener);
  loop.applyUpTo(3 as LogIndex);
  await until('all entries are applied', () => loop.state.appliedIndex === 3);
  t.true(emptyReadsLeft < 0);
});

/** Starts to apply the end of two large leases, with one step per time slice. */
function endLargeLeases(onAdvanced: (loop: ApplyLoop) => void): ApplyLoop {
  const { state } = createLeasedLog();
  const operations = [{ op: 'leases.revoke', leases: [1, 2] } as const];
  const payload = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
  const index = (state.appliedIndex + 1) as LogIndex;
  const log = createLog(state.appliedIndex);
  const entries = makeEntries(Array.from({ length: index }, () => 1)).slice(-1);
  log.append(
    entries.map(entry => ({ ...entry, kind: 'command' as const, payload })),
    0,
  );
  const timers = { ...systemTimers, slice: () => () => true };
  const listener = { failed: rethrow, applied: () => undefined, advanced: () => onAdvanced(loop) };
  const loop: ApplyLoop = new ApplyLoop(state, log, timers, listener);
  loop.applyUpTo(index);
  return loop;
}

test('the apply loop yields between the steps that prepare the end of large leases, and shows no partial deletion', async t => {
  const seen: string[] = [];
  endLargeLeases(({ isPaused, state }) => {
    seen.push(`${isPaused ? 'paused' : 'done'} ${getKeysState(state.states).attached.size}`);
    setImmediate(() => seen.push('turn'));
  });
  await until('the entry is applied', () => seen.length === 10);
  const steps = Array.from({ length: 4 }, () => ['paused 2000', 'turn']);
  t.deepEqual(seen, [...steps.flat(), 'done 0', 'turn']);
});

test('the apply loop drops a preparation when a snapshot replaces the state', async t => {
  const snapshot = { ...createReplicatedState(), appliedIndex: 1000 };
  const loop = endLargeLeases(({ isPaused }) => {
    if (isPaused) setImmediate(() => loop.replace(snapshot));
  });
  await until('the snapshot is installed', () => loop.state.appliedIndex === 1000);
  await loop.stop();
  t.false(loop.isPaused);
  t.is(loop.state.states, snapshot.states);
});
