import type { NodeId } from '../../consensus/state/types.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { mayBeRunning } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import { describeVolume, type Volume } from '../../machines/services/volumes/volume.ts';
import { isReachable } from '../core/reachability.ts';
import type { ServerContext } from '../core/server-context.ts';

/** After this time the member is removed even if it still runs instances, but not with data. */
const drainTimeoutMs = 20_000;

/** Monotonic times of the first and the latest request to remove a member. */
type PendingRemoval = { readonly sinceMs: number; readonly lastRequestMs: number };

/** Moves service instances off a member before it is removed, to avoid downtime. */
export class MemberDrainer {
  readonly #context: ServerContext;
  readonly #pendingRemovals = new Map<NodeId, PendingRemoval>();

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Starts draining the members. Returns why removal must wait, if so; the caller then retries. */
  drain(leavingIds: readonly NodeId[]): string | undefined {
    for (const id of leavingIds) {
      const instanceCount = this.#countInstances(id);
      const volume = this.#findVolume(id);
      const nowMs = this.#context.host.now();
      const needsDrain = instanceCount > 0 || volume !== undefined;
      const sinceMs =
        this.#findRemoval(id, nowMs)?.sinceMs ?? this.#startDrain(id, needsDrain, nowMs);
      this.#pendingRemovals.set(id, { sinceMs, lastRequestMs: nowMs });
      if (volume !== undefined) {
        const { deployment, message } = volume;
        return `${id} still holds the ${describeVolume(volume)} of ${deployment}, which must be moved first${message && ` (${message})`}`;
      }
      const hasTimedOut = nowMs - sinceMs >= drainTimeoutMs;
      if (instanceCount > 0 && !hasTimedOut) {
        return `${id} still runs ${instanceCount} service instances, which must be moved first`;
      }
      this.#pendingRemovals.delete(id);
    }
    return undefined;
  }

  /** Clears the draining mark of rejoining members, so that they can run services again. */
  undrain(joiningIds: readonly NodeId[]): void {
    const members = this.#context.host.view().config?.members ?? [];
    for (const id of joiningIds) {
      const isMember = members.some(member => member.id === id);
      if (!isMember && this.#servicesState.nodes.get(id)?.isDraining === true)
        this.#proposeNodeMark(id, 'open');
    }
  }

  /**
   * Counts the instances to drain. Returns 0 for an unreachable member, which is not waited for.
   */
  #countInstances(id: NodeId): number {
    if (!isReachable(this.#context, id)) return 0;
    let instanceCount = 0;
    for (const [, instance] of this.#servicesState.instances.entries()) {
      if (instance.node === id && mayBeRunning(instance)) instanceCount += 1;
    }
    return instanceCount;
  }

  /**
   * Finds a managed volume that a reachable member holds. That includes the source of a move that
   * may still be rolled back.
   */
  #findVolume(id: NodeId): Volume | undefined {
    if (!isReachable(this.#context, id)) return undefined;
    const { volumes, moves } = this.#servicesState;
    const sources = moves
      .values()
      .flatMap(({ transfers }) => transfers.map(({ source }) => source));
    return [...volumes.values(), ...sources].find(
      ({ node, isMovable }) => node === id && isMovable,
    );
  }

  /** Returns the pending removal of a member, unless the caller has stopped retrying it. */
  #findRemoval(id: NodeId, nowMs: number): PendingRemoval | undefined {
    const removal = this.#pendingRemovals.get(id);
    return removal !== undefined && nowMs - removal.lastRequestMs < drainTimeoutMs
      ? removal
      : undefined;
  }

  #startDrain(id: NodeId, needsDrain: boolean, nowMs: number): number {
    if (needsDrain && this.#servicesState.nodes.get(id)?.isDraining !== true) {
      this.#proposeNodeMark(id, 'draining');
    }
    return nowMs;
  }

  #proposeNodeMark(node: NodeId, nodeState: 'open' | 'draining'): void {
    const markOperation = {
      op: 'services.mark',
      node,
      as: nodeState,
      by: 'membership change',
    } as const;
    const tick = {
      type: 'tick',
      idempotencyMaxBytes: undefined,
      operations: [markOperation],
    } as const;
    this.#context.requests.propose([encodeCommand(tick)], () => undefined);
  }

  get #servicesState(): ServicesState {
    return this.#context.applyLoop.state.states[servicesSlot.name] as ServicesState;
  }
}
