import { captureState } from '../../src/machines/runtime/snapshot-records.ts';
import { putKey } from '../fixtures/commands.ts';
import { LogOn, restored } from '../machines/runtime/log-on.ts';
import { cpuOf, few, measured, print, told } from './measured.ts';

/* Measures how long a large snapshot blocks the event loop, and the cost of restoring it. */

const perEntry = 100;
/** Bytes serialised before a server yields to the event loop. */
const sliceBytes = 256 * 1024;

export function measureSnapshots(count: number): void {
  const log = new LogOn();
  log.open();
  for (let first = 0; first < count; first += perEntry) {
    const keys = Array.from({ length: perEntry }, (_, at) => first + at);
    log.do(...keys.map(key => putKey(`key/${String(key).padStart(9, '0')}`, valueFor(key))));
  }
  global.gc?.();
  const heapMiB = process.memoryUsage().heapUsed / 1024 / 1024;
  print(`${count} keys of 256 bytes, MiB of heap`, heapMiB.toFixed(0));
  const { hold, slice, all } = measured(() => writingOf(log), few);
  print('capture the state, ms of CPU', told(hold));
  print('longest serialisation slice, ms', told(slice));
  print('all slices, ms', told(all, 0));
  const written = [...captureState(log.state)];
  const { restore } = measured(
    () => ({ restore: cpuOf(() => void restored(written, log.state)) / 1000 }),
    few,
  );
  print('restore the snapshot, ms of CPU', told(restore, 0));
}

const valueFor = (key: number): string => String(key).padEnd(256, 'v');

function writingOf({ state }: LogOn): Readonly<Record<'hold' | 'slice' | 'all', number>> {
  let records = captureState(state);
  const hold = cpuOf(() => {
    records = captureState(state);
  });
  const slices = slicesOf(records);
  const all = slices.reduce((sum, ms) => sum + ms, 0);
  return { hold: hold / 1000, slice: Math.max(...slices), all };
}

/** Returns how long each slice blocks the thread. Like a server, it does not retain the records. */
function slicesOf(records: Iterable<Uint8Array>): number[] {
  const rest = records[Symbol.iterator]();
  const slices: number[] = [];
  for (let isDone = false; !isDone; ) {
    // Use wall-clock time: CPU time includes background GC threads, which do not block this thread.
    const startedAt = performance.now();
    for (let bytes = 0; bytes < sliceBytes && !isDone; ) {
      const next = rest.next();
      isDone = next.done === true;
      bytes += next.done === true ? 0 : next.value.length;
    }
    slices.push(performance.now() - startedAt);
  }
  return slices;
}
