export const consumedPrefix = 'events/';
export const trimmedPrefix = 'trimmed/';
export const expiringPrefix = 'expiring/';
export const ruleAgeMs = 30_000;
/** The servers estimate each other's clocks from messages, which can be late. */
const clockErrorMaxMs = 5000;
/**
 * The newest entries that the limit on the whole journal must keep. They fill 1 of its 3 MiB. It drops
 * whole files, and trims merge files until they exceed 1 MiB.
 */
const keptCount = 1800;

export type Entry = { readonly seq: number; readonly stream?: string | null | undefined };
type Append = { readonly stream: string; readonly sentAtMs: number };

/** Knows which entries the journal must have, may have and must not have. It assumes one writer. */
export class JournalModel {
  /** The last entry before the first append. */
  readonly start: number;
  readonly #now: () => number;
  readonly #appends: Append[] = [];
  /** Readers can see an append before its writer gets the response. */
  #pending: Append = { stream: '', sentAtMs: 0 };
  #trimRequestedBefore = 0;
  #trimmedBefore = 0;
  readonly #gone = new Set<number>();

  constructor(start: number, now = (): number => performance.now()) {
    this.start = start;
    this.#now = now;
  }

  get last(): number {
    return this.start + this.#appends.length;
  }

  /** `send` returns the entry's number. Its attempts with an unknown outcome may add copies. */
  async append(stream: string, send: () => Promise<number>): Promise<void> {
    this.#pending = { stream, sentAtMs: this.#now() };
    const last = await send();
    while (this.last < last) this.#appends.push(this.#pending);
  }

  /** `send` trims the entries of `trimmedPrefix` before this number. */
  async trim(before: number, send: () => Promise<unknown>): Promise<void> {
    this.#trimRequestedBefore = Math.max(this.#trimRequestedBefore, before);
    await send();
    this.#trimmedBefore = Math.max(this.#trimmedBefore, before);
  }

  /** Returns the number of entries up to `last` that the consumer must have counted. */
  countConsumed(last: number): number {
    let count = 0;
    for (let seq = this.start + 1; seq <= last; seq += 1)
      if (this.#get(seq).stream.startsWith(consumedPrefix)) count += 1;
    return count;
  }

  /** Whether a tail may yield `seq` directly after `previous`. */
  mayFollow(previous: number, seq: number): boolean {
    for (let skipped = previous + 1; skipped < seq; skipped += 1)
      if (!this.#mayBeTrimmed(skipped)) return false;
    return seq > previous;
  }

  /**
   * Returns the violations in a read of the whole journal, in ascending order, that began after the
   * entry `last` was acknowledged. The read must not overlap a trim or another checked read.
   */
  check(entries: readonly Entry[], last: number): string[] {
    const found = new Map(entries.map(entry => [entry.seq, entry]));
    const violations = found.size < entries.length ? ['an entry is repeated'] : [];
    const droppedBefore = Math.min(entries[0]?.seq ?? 0, this.last - keptCount);
    for (let seq = this.start + 1; seq <= last; seq += 1) {
      const entry = found.get(seq);
      const problem = entry ? this.#checkPresent(entry) : this.#checkAbsent(seq, droppedBefore);
      if (problem) violations.push(`entry ${seq} of ${this.#get(seq).stream} ${problem}`);
    }
    return violations;
  }

  #checkPresent({ seq, stream }: Entry): string | undefined {
    if (stream !== this.#get(seq).stream) return `is in ${stream}`;
    const isTrimmed = stream.startsWith(trimmedPrefix) && seq < this.#trimmedBefore;
    return isTrimmed || this.#gone.has(seq) ? 'has returned' : undefined;
  }

  #checkAbsent(seq: number, droppedBefore: number): string | undefined {
    // Each server applies the limit on the whole journal by itself, so another may have the entry.
    if (seq < droppedBefore) return undefined;
    if (!this.#mayBeTrimmed(seq)) return 'is lost';
    this.#gone.add(seq);
    return undefined;
  }

  #mayBeTrimmed(seq: number): boolean {
    const { stream, sentAtMs } = this.#get(seq);
    if (stream.startsWith(trimmedPrefix)) return seq < this.#trimRequestedBefore;
    const isOld = this.#now() - sentAtMs >= ruleAgeMs - clockErrorMaxMs;
    return stream.startsWith(expiringPrefix) && isOld;
  }

  #get(seq: number): Append {
    return this.#appends[seq - this.start - 1] ?? this.#pending;
  }
}
