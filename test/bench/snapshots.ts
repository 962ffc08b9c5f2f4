import { captureState } from '../../src/machines/runtime/snapshot-records.ts';
import { putKey } from '../fixtures/commands.ts';
import { LogOn, restored } from '../machines/runtime/log-on.ts';
import { cpuOf, few, measured, print, told } from './measured.ts';

/* How long a snapshot of very many keys holds up everything else, and what a restart reads. */

const perEntry = 100;
/** What is written in one go, before other work has its turn. */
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
  print('to take hold of them, ms of CPU', told(hold));
  print('the longest slice of writing them, ms', told(slice));
  print('all slices, ms', told(all, 0));
  const written = [...captureState(log.state)];
  const { restore } = measured(
    () => ({ restore: cpuOf(() => void restored(written, log.state)) / 1000 }),
    few,
  );
  print('to restore them, ms of CPU', told(restore, 0));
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

/** How long each slice holds up this thread; nothing of it is kept, as by a server. */
function slicesOf(records: Iterable<Uint8Array>): number[] {
  const rest = records[Symbol.iterator]();
  const slices: number[] = [];
  for (let isDone = false; !isDone; ) {
    // Not CPU: that of the threads which collect garbage beside this one holds up nobody.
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
