import { MinHeap } from './min-heap.ts';

export type Deadline = { readonly atMs: number; readonly lease: number };

/** A heap of lease deadlines, earliest first. */
export class DeadlineHeap extends MinHeap<Deadline> {
  add(deadline: Deadline): void {
    this.insert(deadline.atMs, deadline);
  }
}
