import type { ClusterErrorCode } from '../errors/cluster-error.ts';

/** A call that waits for its result. */
export type MergedCall<Result> = {
  resolve(result: Result | Promise<Result>): void;
  reject(error: unknown): void;
};

/** Rejections that no single call causes, so that each would also get them alone. */
const commonCodes: ReadonlySet<ClusterErrorCode> = new Set([
  'noLeader',
  'overloaded',
  'serverUnreachable',
  'tooStale',
]);

/**
 * Sends calls as one atomic request. If that has no effect, only one call may be at fault, so each is
 * repeated alone, in order. Resolves once every call has ended or has been repeated, and never rejects.
 *
 * @param sendTogether Returns one result per call, or undefined if the request had no effect.
 */
export async function sendMerged<Result, Call extends MergedCall<Result>>(
  calls: readonly Call[],
  sendTogether: () => Promise<readonly Result[] | undefined>,
  sendAlone: (call: Call) => Promise<Result>,
): Promise<void> {
  let results: readonly Result[] | undefined;
  try {
    results = await sendTogether();
  } catch (error) {
    const { outcome, code } = Object(error);
    // After an unknown outcome, a repetition could take effect twice.
    if (outcome !== 'rejected' || commonCodes.has(code)) {
      for (const call of calls) call.reject(error);
      return;
    }
  }
  for (const [index, call] of calls.entries())
    call.resolve(results === undefined ? sendAlone(call) : (results[index] as Result));
}
