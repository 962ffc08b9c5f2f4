import type { ConditionReport } from './conditions/condition.ts';
import type { DescriptorBudget } from './platform/descriptors.ts';

/** How much of a limited resource is in use. */
export type Usage = { readonly count: number; readonly max: number };

const warningFraction = 0.9;
const codes = {
  connections: ['connectionsLow', 'connectionsExhausted'],
  table: ['tableLow', 'tableFull'],
} as const;

/** Reports a resource from 90 % of its limit on, as in `n0 has 1,900 of 1,984 gRPC connections`. */
export function reportUsage(
  kind: keyof typeof codes,
  { count, max }: Usage,
  text: { readonly owner: string; readonly items: string; readonly remedy: string },
): ConditionReport[] {
  if (count < warningFraction * max) return [];
  const { owner, items, remedy } = text;
  const [lowCode, fullCode] = codes[kind];
  const usage = `${count.toLocaleString('en-US')} of at most ${max.toLocaleString('en-US')}`;
  const cause = `the ${items} of ${owner} are ${count < max ? 'near' : 'at'} their limit (${usage})`;
  return [{ code: count < max ? lowCode : fullCode, cause, remedy }];
}

export const reportDescriptors = (owner: string, budget: DescriptorBudget): ConditionReport[] =>
  reportUsage('connections', budget, {
    owner,
    items: 'file descriptors for connections',
    remedy: 'Raise the limit on open files (LimitNOFILE or ulimit -n), or close connections.',
  });

/** Rejections that are at most this far apart belong to one period of overload. */
const overloadGapMaxMs = 5000;
/** A shorter period is a burst, which the clients' retries absorb. */
const overloadMinMs = 5000;

/** Detects lasting overload from the times at which requests are rejected. */
export class OverloadDetector {
  #firstAtMs = 0;
  #lastAtMs = Number.NEGATIVE_INFINITY;

  recordRejection(nowMs = performance.now()): void {
    if (nowMs - this.#lastAtMs > overloadGapMaxMs) this.#firstAtMs = nowMs;
    this.#lastAtMs = nowMs;
  }

  report(owner: string, nowMs = performance.now()): ConditionReport[] {
    const durationMs = this.#lastAtMs - this.#firstAtMs;
    if (nowMs - this.#lastAtMs > overloadGapMaxMs || durationMs < overloadMinMs) return [];
    const cause = `${owner} has been rejecting excess requests for ${Math.round(durationMs / 1000)} s`;
    return [{ code: 'overloaded', cause }];
  }
}
