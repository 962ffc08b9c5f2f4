import { ClusterError } from '../../common/errors/cluster-error.ts';
import { sleep } from '../../common/platform/abort.ts';
import { type BackoffLimits, computeBackoffMs } from '../../common/platform/backoff.ts';
import { system } from '../../common/platform/system.ts';
import { timeoutMaxMs } from './call-options.ts';
import type { RequestOptions } from './session.ts';

/* A worker's calls wait for the cluster, because an error would fail or repeat the worker's job. */

const storageCodes: ReadonlySet<string> = new Set(['quotaExceeded', 'diskFull', 'idempotencyFull']);

/** Whether the cluster has refused a write until someone frees storage. */
export const isOutOfRoom = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && storageCodes.has(error.code);

/** A write that the memory quota refuses is still a log entry, so the delay gets long. */
export const patientBackoff: BackoffLimits = { firstMs: 100, maxMs: 5000 };

/** Repeats a call while `shouldRepeat` accepts its error, until `signal` aborts. */
export async function repeatWhile<Result>(
  call: () => Promise<Result>,
  shouldRepeat: (error: unknown) => boolean,
  signal: AbortSignal,
): Promise<Result> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await call();
    } catch (error) {
      if (signal.aborted || !shouldRepeat(error)) throw error;
      await sleep(computeBackoffMs(retries, patientBackoff), signal);
      if (signal.aborted) throw error;
    }
  }
}

/** The options of a write that waits out an outage. */
export type PatientOptions = Pick<RequestOptions, 'signal' | 'timeoutMs' | 'onRetry'>;

const reportIntervalMs = 30_000;

/**
 * Only the retries within one call are deduplicated, so a write that must take effect once gets the
 * longest time limit. `ended` stops its retries, but not an attempt that may still succeed.
 */
export function createPatientOptions(
  ended: AbortSignal,
  report: (error: ClusterError) => void,
): PatientOptions {
  const controller = new AbortController();
  let reportedAtMs = system.now();
  const onRetry = (error: ClusterError): void => {
    if (ended.aborted) controller.abort(error);
    else if (system.now() - reportedAtMs >= reportIntervalMs) {
      reportedAtMs = system.now();
      report(error);
    }
  };
  return { signal: controller.signal, timeoutMs: timeoutMaxMs, onRetry };
}
