export type MinHeapOptions<Value> = {
  /**
   * Returns whether `a` goes before `b` when their keys are equal. By default, the order of ties
   * depends only on the sequence of operations and is not first-in, first-out.
   */
  readonly winsTie?: (a: Value, b: Value) => boolean;
  /** Receives each value's new index, for use with `replaceAt` and `removeAt`. */
  readonly onMove?: (value: Value, index: number) => void;
};

/** A binary min-heap with numeric keys. Parallel arrays avoid allocating an object per element. */
export class MinHeap<Value> {
  readonly #keys: number[] = [];
  readonly #values: Value[] = [];
  readonly #options: MinHeapOptions<Value>;

  constructor(options: MinHeapOptions<Value> = {}) {
    this.#options = options;
  }

  get size(): number {
    return this.#keys.length;
  }

  get firstKey(): number | undefined {
    return this.#keys[0];
  }

  get first(): Value | undefined {
    return this.#values[0];
  }

  insert(key: number, value: Value): void {
    this.#store(this.#siftUp(this.size, key, value), key, value);
  }

  removeFirst(): Value | undefined {
    const { first } = this;
    this.removeAt(0);
    return first;
  }

  removeAt(index: number): void {
    const lastKey = this.#keys.pop();
    const lastValue = this.#values.pop() as Value;
    if (lastKey !== undefined && index < this.size) this.replaceAt(index, lastKey, lastValue);
  }

  /** Replaces the element at `index` and restores the heap order. */
  replaceAt(index: number, key: number, value: Value): void {
    this.#store(this.#siftDown(this.#siftUp(index, key, value), key, value), key, value);
  }

  clear(): void {
    this.#keys.length = 0;
    this.#values.length = 0;
  }

  /** Moves a vacant slot towards the root until the element fits there. Returns its index. */
  #siftUp(start: number, key: number, value: Value): number {
    let index = start;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!this.#isBefore(key, value, this.#keyAt(parent), this.#valueAt(parent))) break;
      this.#store(index, this.#keyAt(parent), this.#valueAt(parent));
      index = parent;
    }
    return index;
  }

  /** Moves a vacant slot towards the leaves until the element fits there. Returns its index. */
  #siftDown(start: number, key: number, value: Value): number {
    let index = start;
    while (2 * index + 1 < this.size) {
      const child = this.#findSmallerChild(index);
      if (!this.#isBefore(this.#keyAt(child), this.#valueAt(child), key, value)) break;
      this.#store(index, this.#keyAt(child), this.#valueAt(child));
      index = child;
    }
    return index;
  }

  #findSmallerChild(index: number): number {
    const left = 2 * index + 1;
    const right = left + 1;
    if (right >= this.size) return left;
    const key = this.#keyAt(right);
    const value = this.#valueAt(right);
    return this.#isBefore(key, value, this.#keyAt(left), this.#valueAt(left)) ? right : left;
  }

  #isBefore(keyA: number, a: Value, keyB: number, b: Value): boolean {
    return keyA < keyB || (keyA === keyB && this.#options.winsTie?.(a, b) === true);
  }

  #keyAt(index: number): number {
    return this.#keys[index] as number;
  }

  #valueAt(index: number): Value {
    return this.#values[index] as Value;
  }

  #store(index: number, key: number, value: Value): void {
    this.#keys[index] = key;
    this.#values[index] = value;
    this.#options.onMove?.(value, index);
  }
}
