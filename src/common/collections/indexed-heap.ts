/**
 * When each of many numbered things is due: a binary heap that knows where each of them stands, so
 * that a time may be changed or taken back. What is due at one moment comes in the order of the
 * numbers: the same on every server, however it has come to its state.
 */
export class Alarms {
  readonly #times: number[] = [];
  readonly #numbers: number[] = [];
  readonly #places = new Map<number, number>();

  get size(): number {
    return this.#times.length;
  }

  get firstMs(): number | undefined {
    return this.#times[0];
  }

  /** The number that is due first. */
  get first(): number | undefined {
    return this.#numbers[0];
  }

  /** Without a time the number is not due any more. */
  set(number: number, atMs: number | undefined): void {
    const place = this.#places.get(number);
    if (atMs === undefined) {
      if (place !== undefined) this.#remove(number, place);
    } else if (place === undefined) this.#settle(this.size, atMs, number);
    else if (this.#times[place] !== atMs) this.#settle(place, atMs, number);
  }

  #remove(number: number, place: number): void {
    this.#places.delete(number);
    const lastMs = this.#times.pop();
    const last = this.#numbers.pop();
    if (lastMs === undefined || last === undefined || last === number) return;
    this.#settle(place, lastMs, last);
  }

  /** Puts it into the heap at a place that is free, or from there to where it belongs. */
  #settle(free: number, atMs: number, number: number): void {
    let place = free;
    for (let above = (place - 1) >> 1; place > 0; above = (place - 1) >> 1) {
      if (!this.#isBefore(atMs, number, above)) break;
      this.#move(above, place);
      place = above;
    }
    for (let next = this.#lesserBelow(place); next !== undefined; next = this.#lesserBelow(place)) {
      if (this.#isBefore(atMs, number, next)) break;
      this.#move(next, place);
      place = next;
    }
    this.#put(place, atMs, number);
  }

  #lesserBelow(place: number): number | undefined {
    const left = 2 * place + 1;
    const right = left + 1;
    if (left >= this.size) return undefined;
    const isRight =
      right < this.size && this.#isBefore(this.#times[right] ?? 0, this.#numbers[right] ?? 0, left);
    return isRight ? right : left;
  }

  #isBefore(atMs: number, number: number, place: number): boolean {
    const otherMs = this.#times[place] ?? 0;
    return atMs < otherMs || (atMs === otherMs && number < (this.#numbers[place] ?? 0));
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#times[from] ?? 0, this.#numbers[from] ?? 0);
  }

  #put(place: number, atMs: number, number: number): void {
    this.#times[place] = atMs;
    this.#numbers[place] = number;
    this.#places.set(number, place);
  }
}
