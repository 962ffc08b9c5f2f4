import type { AuthState } from '../../machines/auth/state.ts';
import { type AccessRecord, listRevokedRights } from '../../security/access-record.ts';
import { listRevokedTokens, listRights } from './rights.ts';

/**
 * Records the rights that leave the replicated state. It compares states, so it needs no list of the
 * operations that revoke, and also sees what a snapshot changes.
 */
export class AccessRecorder {
  readonly #record: AccessRecord;
  #recorded: AuthState;
  #hasRecorded = false;

  /** `initial` is the state before the server replays its log. */
  constructor(record: AccessRecord, initial: AuthState) {
    this.#record = record;
    this.#recorded = initial;
  }

  /** Throws if the record cannot be read or written. The next call then includes these changes. */
  update(state: AuthState, clusterId: string, wallMs: number): void {
    const { revision, users } = state;
    if (users.size + this.#recorded.users.size === 0) return;
    if (this.#hasRecorded && revision === this.#recorded.revision) return;
    const [before, after] = [listRights(this.#recorded, wallMs), listRights(state, wallMs)];
    const revoked = listRevokedRights(this.#record.read(), clusterId);
    const lost = new Set([...before.keys(), ...listRevokedTokens(state)]);
    const changed = [
      ...[...lost].filter(right => !after.has(right) && !revoked.has(right)),
      // A right that a restore has brought back is in both states, and stays revoked.
      ...[...after.keys()].filter(right => !before.has(right) && revoked.has(right)),
    ];
    const changes = changed.map(right => ({
      right,
      isRevoked: !after.has(right),
      clusterId,
      revision,
    }));
    if (changes.length > 0) this.#record.append(changes);
    [this.#recorded, this.#hasRecorded] = [state, true];
  }
}
