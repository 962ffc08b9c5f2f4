import { captureState } from '../../src/machines/runtime/encoding/snapshot-records.ts';
import { putKey } from '../fixtures/commands.ts';
import { LogHarness, restoreState } from '../machines/runtime/log-harness.ts';
import { fewRounds, formatMedian, measureCpuUs, measureRounds, print } from './measure.ts';

/* Measures how long a large snapshot blocks the event loop, and the cost of restoring it. */

const perEntry = 100;
/** Bytes serialised before a server yields to the event loop. */
const sliceBytes = 256 * 1024;

export function measureSnapshots(count: number): void {
  const log = new LogHarness();
  log.open();
  for (let first = 0; first < count; first += perEntry) {
    const keys = Array.from({ length: perEntry }, (_, offset) => first + offset);
    log.do(...keys.map(key => putKey(`key/${String(key).padStart(9, '0')}`, valueFor(key))));
  }
  global.gc?.();
  const heapMiB = process.memoryUsage().heapUsed / 1024 / 1024;
  print(`${count} keys of 256 bytes, MiB of heap`, heapMiB.toFixed(0));
  const {
    hold: capture,
    slice,
    all: total,
  } = measureRounds(() => measureSerialization(log), fewRounds);
  print('capture the state, ms of CPU', formatMedian(capture));
  print('longest serialisation slice, ms', formatMedian(slice));
  print('all slices, ms', formatMedian(total, 0));
  const written = [...captureState(log.state)];
  const { restore } = measureRounds(
    () => ({ restore: measureCpuUs(() => void restoreState(written, log.state)) / 1000 }),
    fewRounds,
  );
  print('restore the snapshot, ms of CPU', formatMedian(restore, 0));
}

const valueFor = (key: number): string => String(key).padEnd(256, 'v');

function measureSerialization({
  state,
}: LogHarness): Readonly<Record<'hold' | 'slice' | 'all', number>> {
  let records = captureState(state);
  const capture = measureCpuUs(() => {
    records = captureState(state);
  });
  const slices = timeSlices(records);
  const total = slices.reduce((sum, ms) => sum + ms, 0);
  return { hold: capture / 1000, slice: Math.max(...slices), all: total };
}

/**
 * Serialises the snapshot in slices and returns how long each slice blocks the thread, in
 * milliseconds. The records are discarded, as on a real server.
 */
function timeSlices(records: Iterable<Uint8Array>): number[] {
  const iterator = records[Symbol.iterator]();
  const slices: number[] = [];
  for (let isDone = false; !isDone;) {
    // Use wall-clock time: CPU time includes background GC threads, which do not block this thread.
    const startedAt = performance.now();
    for (let bytes = 0; bytes < sliceBytes && !isDone;) {
      const next = iterator.next();
      isDone = next.done === true;
      bytes += next.done === true ? 0 : next.value.length;
    }
    slices.push(performance.now() - startedAt);
  }
  return slices;
}
