import { DeadlineHeap } from '../../../src/common/collections/deadline-heap.ts';

/** Returns the peak size of any deadline heap after an addition by `run`, or 0 without one. */
export function peakHeapSize(run: () => void): number {
  const { add } = DeadlineHeap.prototype;
  let peak = 0;
  DeadlineHeap.prototype.add = function counted(deadline) {
    add.call(this, deadline);
    peak = Math.max(peak, this.size);
  };
  try {
    run();
  } finally {
    DeadlineHeap.prototype.add = add;
  }
  return peak;
}
