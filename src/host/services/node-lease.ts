import type { NodeStanding } from '../../machines/services/node.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { noteOf } from './node-status.ts';

const sampleEveryMs = 100;
/** Older facts prove nothing any more. */
const samplesMax = 600;
/** An agent that says nothing for so long is gone. */
const agentSilentMs = 5000;

/**
 * For how long this server may run services without hearing more.
 *
 * It counts from the moment at which it wrote its newest fact that the log has seen, and the log
 * gives its services to others only when it has seen none that is newer for longer than that. So it
 * does not matter who leads, how late an entry is applied here, or whether this server still hears
 * anybody: an entry that is an hour old names a fact that is an hour old.
 */
export class NodeLease {
  readonly #context: HostContext;
  /** How far our facts had come at some moments, the newest last. */
  readonly #samples: { readonly sequence: number; readonly atMs: number }[] = [];
  #callOff: (() => void) | undefined;
  /** Undefined while no agent is there. */
  #standing: NodeStanding | undefined;
  #saidAtMs = 0;

  constructor(context: HostContext) {
    this.#context = context;
  }

  stop(): void {
    this.#callOff?.();
    this.#callOff = undefined;
  }

  /** How its agent finds this server; it says so again and again, as long as it is there. */
  say(standing: NodeStanding): void {
    this.#standing = standing;
    this.#saidAtMs = this.#context.host.now();
    this.#context.host.dispatch({ type: 'note', note: noteOf(standing) });
    if (this.#callOff === undefined) this.#sample();
  }

  /** Undefined while the log has seen no fact of this boot. */
  #provenAtMs(): number | undefined {
    const { host, applyLoop } = this.#context;
    const { id, incarnation } = host.view().identity;
    const { nodes } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const known = nodes.get(id);
    if (known?.incarnation !== incarnation || known.isLost) return undefined;
    // Written after the last moment at which our facts had not come so far.
    const sample = this.#samples.findLast(({ sequence }) => sequence < known.sequence);
    const isTrusted = sample !== undefined && sample.atMs >= host.view().clockTrustedSince;
    return isTrusted ? sample.atMs : undefined;
  }

  /** 0 when nothing may run here. */
  remainingMs(): number {
    const { host, applyLoop } = this.#context;
    const { policy } = applyLoop.state.states[servicesSlot.name] as ServicesState;
    const provenAtMs = this.#provenAtMs() ?? Number.NEGATIVE_INFINITY;
    return Math.max(0, Math.floor(provenAtMs + policy.fenceMs - host.now()));
  }

  #sample(): void {
    const { host, timers } = this.#context;
    if (this.#standing !== undefined && host.now() - this.#saidAtMs > agentSilentMs) {
      // Nobody is there who could start anything. What runs may run on.
      const note = noteOf({ ...this.#standing, drivers: [] });
      this.#standing = undefined;
      host.dispatch({ type: 'note', note });
    }
    this.#samples.push({ sequence: host.view().ownSequence, atMs: host.now() });
    if (this.#samples.length > 2 * samplesMax) this.#samples.splice(0, samplesMax);
    this.#callOff = timers.after(sampleEveryMs, () => this.#sample());
  }
}
