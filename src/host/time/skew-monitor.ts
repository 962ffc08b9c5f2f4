import { clockSkewMaxMs, describeClockSkew } from '../../common/clock-skew.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import type { NodeId } from '../../common/types.ts';
import type { HostContext } from '../core/host-context.ts';

const sampleIntervalMs = 1000;
/** Number of samples per peer. A skew is reported only if it has lasted for all of them. */
const sampleCount = 5;
/** Older gossip is ignored, because its server may be down. */
const factAgeMaxMs = 10_000;

type Context = Pick<HostContext, 'host' | 'timers' | 'conditions'>;

/** Gossips this server's wall clock, and reports `clockSkew` if it is far from the median. */
export class SkewMonitor {
  readonly #context: Context;
  /** The latest samples of each peer's wall clock minus this server's. */
  #offsetsMs: ReadonlyMap<NodeId, readonly number[]> = new Map();
  #cancelTimer: (() => void) | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  start(): void {
    const { host, conditions } = this.#context;
    conditions.addSource(() => this.#checkSkew());
    // Every vote must carry the clock, because a leader checks the dates of its first entries too.
    host.dispatch({ type: 'wallClock', wallMs: host.wallNow() });
    this.#scheduleSample();
  }

  stop(): void {
    this.#cancelTimer?.();
  }

  #scheduleSample(): void {
    this.#cancelTimer = this.#context.timers.after(sampleIntervalMs, () => {
      this.#scheduleSample();
      this.#sample();
    });
  }

  #sample(): void {
    const { host } = this.#context;
    const [wallMs, view] = [host.wallNow(), host.view()];
    const peerClocks = view
      .memberClocks(host.now())
      .filter(({ id, ageMs }) => id !== view.identity.id && ageMs < factAgeMaxMs);
    this.#offsetsMs = new Map(
      peerClocks.map(peer => {
        const earlierMs = this.#offsetsMs.get(peer.id) ?? [];
        return [peer.id, [...earlierMs, peer.wallMs + peer.ageMs - wallMs].slice(-sampleCount)];
      }),
    );
    host.dispatch({ type: 'wallClock', wallMs });
  }

  #checkSkew(): readonly ConditionReport[] {
    const { identity, leader } = this.#context.host.view();
    const clocks = [{ id: identity.id, offsetMs: 0 }];
    for (const [id, samplesMs] of this.#offsetsMs) {
      if (samplesMs.length < sampleCount) continue;
      // Gossip that was delayed makes a peer look behind, so take the sample nearest to no skew.
      const offsetMs = samplesMs.reduce((a, b) => (Math.abs(a) <= Math.abs(b) ? a : b));
      clocks.push({ id, offsetMs });
    }
    clocks.sort((a, b) => a.offsetMs - b.offsetMs);
    const middle = (clocks.length - 1) / 2;
    const medians = clocks.slice(Math.floor(middle), Math.ceil(middle) + 1);
    const reference = medians.find(({ id }) => id === leader) ?? medians[0];
    if (reference === undefined || Math.abs(reference.offsetMs) <= clockSkewMaxMs) return [];
    const cause = describeClockSkew(identity.id, -reference.offsetMs, reference.id);
    return [{ code: 'clockSkew', cause }];
  }
}
