import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import { getState } from '../../machines/contract/draft.ts';
import { iterateLeaseKeys } from '../../machines/kv/lease-index.ts';
import {
  isLockKey,
  isReservedKey,
  parseLockName,
  parseWaiterLockName,
  waiterKey,
} from '../../machines/kv/reserved.ts';
import { keysSlot } from '../../machines/kv/state.ts';
import { getEtcdLeaseId } from '../../machines/leases/aliases.ts';
import { leaseKey, leasesSlot } from '../../machines/leases/lease-table.ts';
import type { Command } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';

/** Tracks the leases that the unapplied writes in the leader's log may end, or give another TTL. */
export class UnappliedEnds {
  /** The index of the last entry that names each target of `listTargets`, in ascending order. */
  readonly #indexByTarget = new Map<string, number>();

  /** Records commands that were appended at or before `index`. */
  add(commands: readonly Command[], index: number): void {
    for (const command of commands) {
      for (const { transaction } of command.type === 'transact' ? command.items : []) {
        for (const target of transaction.success.concat(transaction.failure).flatMap(listTargets)) {
          this.#indexByTarget.delete(target);
          this.#indexByTarget.set(target, index);
        }
      }
    }
  }

  dropThrough(appliedIndex: number): void {
    for (const [target, index] of this.#indexByTarget) {
      if (index > appliedIndex) return;
      this.#indexByTarget.delete(target);
    }
  }

  /** Whether the lease exists, and will still have the same TTL after the recorded commands. */
  spares({ states }: Pick<ReplicatedState, 'states'>, lease: number): boolean {
    const { granted, aliases } = getState(states, leasesSlot);
    const record = granted.get(leaseKey(lease));
    if (record === undefined) return false;
    const targets = [`lease ${lease}`, `etcd ${getEtcdLeaseId(aliases, lease)}`];
    if (record.isPrivate) {
      const { attached, keys } = getState(states, keysSlot);
      const [key] = iterateLeaseKeys(attached, lease);
      // A key's own TTL ends with any put or deletion of the key, which would be costly to track.
      if (key === undefined || !isReservedKey(key)) return false;
      const lock = isLockKey(key) ? parseLockName(key) : parseWaiterLockName(key);
      targets.push(key, `lock ${lock}`, `holder ${lock} ${keys.get(key)?.value}`);
    }
    return !targets.some(target => this.#indexByTarget.has(target));
  }
}

/** Names the leases, locks, holders and waiters whose lease an operation may end or change. */
function listTargets(operation: Operation): string | readonly string[] {
  const { op } = operation;
  if (op === 'leases.revoke') return operation.leases.map(lease => `lease ${lease}`);
  if (op === 'etcd.revoke') return `etcd ${operation.id}`;
  if (op === 'keys.release' || op === 'keys.renew') return `lock ${operation.lock}`;
  if (op === 'keys.acquire') return `holder ${operation.lock} ${encodeUtf8(operation.holder)}`;
  return op === 'keys.leave' ? waiterKey(operation.lock, operation.ticket) : [];
}
