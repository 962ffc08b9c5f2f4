import type { Random } from '../../../src/simulation/core/random.ts';

/*
 * Generates etcd requests, valid and invalid. There are at most 12 keys, because etcd's sort keeps
 * the order of equal items only up to that length.
 */

export const keys = ['a', 'a/1', 'a/2', 'a/3', 'a0', 'b', 'b/\xff', 'c', 'c\0', '\xff\xff'];
const values = ['', 'x', 'y', 'xy', '\0\xfe'];
/** Includes IDs that a double cannot represent. */
export const leaseIds = ['7', '-3', '9007199254740993', '9223372036854775807'] as const;
const nestingMax = 2;

export type Revisions = { readonly newest: number; readonly compacted: number };
export type Request = { readonly name: string; readonly body: object };

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

export class RequestGenerator {
  readonly #random: Random;
  readonly #revisions: Revisions;

  constructor(random: Random, revisions: Revisions) {
    this.#random = random;
    this.#revisions = revisions;
  }

  request(): Request {
    const ID = this.#pick(leaseIds);
    const choices: [weight: number, name: string, body: () => object][] = [
      [20, 'KV.Put', () => this.#put()],
      [25, 'KV.Range', () => this.#range()],
      [5, 'KV.DeleteRange', () => this.#delete()],
      [30, 'KV.Txn', () => this.#txn(0)],
      [6, 'Lease.LeaseGrant', () => ({ ID, TTL: this.#pick([600, 3600, 9_000_000_001]) })],
      [3, 'Lease.LeaseRevoke', () => ({ ID })],
      [3, 'Lease.LeaseTimeToLive', () => ({ ID, keys: this.#chance(0.7) })],
      [1, 'Lease.LeaseLeases', () => ({})],
      [1, 'KV.Compact', () => ({ revision: Math.max(1, this.#revision()) })],
    ];
    const [, name, body] = this.#pick(choices.flatMap(choice => Array(choice[0]).fill(choice)));
    return { name, body: body() };
  }

  watch(): object {
    const start = this.#chance(0.4) ? 0 : this.#revision();
    return {
      ...this.#keyRange(0),
      start_revision: start,
      // etcd loses the previous values of the compacted revision itself.
      prev_kv: this.#chance(0.5) && (start === 0 || start !== this.#revisions.compacted),
      filters: this.#pick([[], [], [], [0], [1]]),
      watch_id: this.#chance(0.2) ? this.#pick([100, 101]) : 0,
    };
  }

  #put(): object {
    const [ignore_value, ignore_lease] = [this.#chance(0.1), this.#chance(0.1)];
    return {
      key: this.#key(0.005),
      value: bytes(ignore_value && this.#chance(0.9) ? '' : this.#pick(values)),
      lease: this.#chance(ignore_lease ? 0.05 : 0.2) ? this.#pick(leaseIds) : '0',
      prev_kv: this.#chance(0.5),
      ...{ ignore_value, ignore_lease },
    };
  }

  #delete(): object {
    return { ...this.#keyRange(), prev_kv: this.#chance(0.5) };
  }

  #range(): object {
    const sort_target = this.#chance(0.4) ? this.#integer(4) : 0;
    const sort_order = this.#integer(2);
    const filter = () => (this.#chance(0.08) ? this.#revision() : 0);
    return {
      ...this.#keyRange(),
      // With a target but no order, etcd applies the limit before it sorts.
      limit: sort_target > 0 && sort_order === 0 ? 0 : this.#pick([0, 0, -1, 1, 2, 5]),
      revision: this.#chance(0.25) ? this.#revision() : 0,
      ...{ sort_target, sort_order, keys_only: this.#chance(0.2), count_only: this.#chance(0.1) },
      ...{ min_mod_revision: filter(), max_mod_revision: filter() },
      ...{ min_create_revision: filter(), max_create_revision: filter() },
    };
  }

  #txn(depth: number): object {
    return {
      compare: Array.from({ length: this.#integer(2) }, () => this.#compare()),
      success: this.#branch(depth, this.#integer(3)),
      failure: this.#branch(depth, this.#integer(2)),
    };
  }

  /**
   * etcd overlooks that a put and a delete conflict if the delete has an open end, or if they are in
   * two nested transactions of one list. We refuse both, so neither is generated.
   */
  #branch(depth: number, length: number): object[] {
    const nestedIndex = depth < nestingMax ? this.#integer(4) : -1;
    const boundedDelete = () => ({
      key: this.#key(0.005),
      ...(this.#chance(0.4) && { range_end: this.#key(0) }),
      prev_kv: this.#chance(0.5),
    });
    return Array.from({ length }, (_, index) => {
      if (index === nestedIndex) return { request_txn: this.#txn(depth + 1) };
      if (this.#chance(0.5)) return { request_put: this.#put() };
      return this.#chance(0.6)
        ? { request_range: this.#range() }
        : { request_delete_range: boundedDelete() };
    });
  }

  #compare(): object {
    const revision = this.#chance(0.3) ? 0 : this.#revision();
    const operands = [
      { version: this.#integer(3) },
      { create_revision: revision },
      { mod_revision: revision },
      { value: bytes(this.#pick(values)) },
      { lease: this.#pick(['0', ...leaseIds]) },
    ];
    const target = this.#integer(operands.length - 1);
    const range = this.#chance(0.25) ? this.#keyRange() : { key: this.#key(0.005) };
    return { ...range, result: this.#integer(3), target, ...operands[target] };
  }

  /** One key, an interval that may be inverted, everything from a key on, or all keys. */
  #keyRange(emptyKeyChance = 0.005): object {
    const key = this.#key(emptyKeyChance);
    return this.#pick([
      { key },
      { key },
      { key, range_end: this.#key(0) },
      { key, range_end: bytes('\0') },
      { key: bytes('a/'), range_end: bytes('a0') },
      { key: bytes('\0'), range_end: bytes('\0') },
    ]);
  }

  #key(emptyChance: number): Buffer {
    return bytes(this.#chance(emptyChance) ? '' : this.#pick(keys));
  }

  /** A recent revision. It may be compacted or in the future. */
  #revision(): number {
    return Math.max(0, this.#revisions.newest + 2 - this.#integer(20));
  }

  #integer(max: number): number {
    return this.#random.below(max + 1);
  }

  #chance(probability: number): boolean {
    return this.#random.chance(probability);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#integer(items.length - 1)] as Item;
  }
}
