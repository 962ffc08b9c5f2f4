import type { DesiredUnit, FleetView } from '../fleet-view.ts';
import type { Instance } from '../instance.ts';
import type { PlacementRestriction } from './placement.ts';
import { getRestriction } from './scheduling-rules.ts';

type Attempt = PlacementRestriction & { readonly spec: DesiredUnit; readonly instance: Instance };

/**
 * Spares the scoring of pending replicas that no node can take. Every change reconciles them again,
 * which for thousands of them would use up the apply loop. It never changes the result.
 */
export class RejectionMemo {
  readonly #fleet: FleetView;
  #last: Attempt | undefined;

  constructor(fleet: FleetView) {
    this.#fleet = fleet;
  }

  /**
   * Call it before each replica of a unit is reconciled, with its instances.
   * Returns true if the previous one had the same inputs, and its placement has changed nothing.
   */
  staysPending(spec: DesiredUnit, [instance, other]: readonly Instance[]): boolean {
    const last = this.#last;
    this.#last = undefined;
    if (instance?.state !== 'pending' || other !== undefined) return false;
    const { requiredNode, waitReason } = getRestriction(this.#fleet, spec, instance.replica);
    this.#last = { spec, instance, requiredNode, waitReason };
    return (
      last?.spec === spec &&
      last.requiredNode === requiredNode &&
      last.waitReason === waitReason &&
      last.instance.version === instance.version &&
      last.instance.prefers === instance.prefers &&
      last.instance.message === instance.message &&
      this.#fleet.instance(last.instance.id) === last.instance
    );
  }
}
