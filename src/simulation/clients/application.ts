import type { Client } from '../../sdk/client/client.ts';
import type { Environment } from '../cluster/environment.ts';
import type { Random } from '../core/random.ts';

/** What a workload needs to act as one process of a user. */
export type Application = {
  readonly name: string;
  readonly client: Client;
  readonly env: Environment;
  readonly random: Random;
  /** Aborts when the workloads must start no more calls. */
  readonly stopping: AbortSignal;
};

/** Returns whether a failed call may have had an effect. Any error but the cluster's is a bug. */
export function getOutcome(error: unknown): 'rejected' | 'unknown' {
  const { outcome, name } = Object(error);
  if (outcome === 'rejected' || outcome === 'unknown') return outcome;
  if (name === 'AbortError' || name === 'LeaseLostError') return 'rejected';
  throw error;
}
