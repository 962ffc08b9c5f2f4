import { MinHeap } from './min-heap.ts';

export type Deadline = { readonly atMs: number; readonly lease: number };

/** A heap of lease deadlines, earliest first. */
export class DeadlineHeap extends MinHeap<Deadline> {
  constructor() {
    // Consecutive leases share B+ tree nodes, which makes it cheaper to end them together.
    super({ winsTie: (a, b) => a.lease < b.lease });
  }

  add(deadline: Deadline): void {
    this.insert(deadline.atMs, deadline);
  }
}
