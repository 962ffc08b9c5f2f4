import { ClusterError } from '../../common/errors/cluster-error.ts';

/** A write that was let in. */
export type Visit = {
  /** Bytes of its body have come. Returns why they cannot be kept, if they cannot. */
  took(bytes: number): Error | undefined;
  /** It waits for something else than its turn. */
  leave(): void;
};

/** What is known of a request beside what it says. */
export type GatewayState = {
  requestId: string;
  /** What helps somebody who does not know whether this request had its effect. */
  ifUnknown?: string;
  /** Its deadline, on the clock of `performance`; it counts from the arrival of its head. */
  endsAtMs?: number;
  /** Of a write, while it is under way. */
  visit?: Visit;
};

/** What is left of the time of a request. Throws when that is over: nothing has happened yet. */
export function leftMs({ state: { endsAtMs = 0 } }: { readonly state: GatewayState }): number {
  const left = endsAtMs - performance.now();
  if (left > 0) return Math.ceil(left);
  throw new ClusterError('overloaded', 'its time was over before it could be begun');
}
