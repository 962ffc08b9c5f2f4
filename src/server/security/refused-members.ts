import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { Member } from '../../consensus/state/types.ts';
import { formatReissueRemedy } from '../../security/expiry.ts';

/** A refused peer reconnects every second, so an older refusal no longer describes it. */
const forgetAfterMs = 10_000;

type Sighting = { readonly serial: string; readonly atMs: number };

/**
 * Tracks the members that present a revoked certificate. Such a server receives no log entries, so
 * only its peers know of the revocation.
 */
export class RefusedMembers {
  readonly #refused = new Map<string, Sighting>();
  readonly #accepted = new Map<string, Sighting>();

  recordRefusal(name: string, serial: string, atMs: number): void {
    const accepted = this.#accepted.get(name);
    // The member itself is fine if another process holds its previous certificate.
    if (accepted && accepted.serial !== serial && atMs - accepted.atMs < forgetAfterMs) return;
    this.#refused.set(name, { serial, atMs });
  }

  recordAcceptance(name: string, serial: string, atMs: number): void {
    this.#accepted.set(name, { serial, atMs });
    this.#refused.delete(name);
  }

  listConditions(members: readonly Member[], nowMs: number): ConditionReport[] {
    for (const sightings of [this.#refused, this.#accepted]) {
      for (const [name, { atMs }] of sightings)
        if (nowMs - atMs >= forgetAfterMs) sightings.delete(name);
    }
    return members
      .filter(({ id, isLeaving }) => !isLeaving && this.#refused.has(id))
      .map(({ id }) => ({
        code: 'certificateRevoked',
        servers: [id],
        cause: `the certificate of ${id} is revoked`,
        remedy: formatReissueRemedy(id),
      }));
  }
}
