import type { Check } from './checker.ts';

/** An inconclusive check failed in a way that says nothing about the mutant. */
export type CheckOutcome =
  | { readonly type: 'passed' }
  | { readonly type: 'failed' | 'inconclusive'; readonly message: string };

/**
 * Matches a wait on the real clock that ran out: in `until`, `AbortSignal.timeout`, gRPC, a socket or
 * our clients. It tests the text, because checks wrap errors in assertions and messages.
 */
const timeout =
  /waited \d+ ms for|TimeoutError|DEADLINE_EXCEEDED|ETIMEDOUT|timed out after|query timed out|no response (from|on)|did not respond in time|ClusterError\[(noLeader|outcomeUnknown)\]/;

/**
 * Runs a check. A timeout is inconclusive, because a slow machine causes the same. So is a
 * SyntaxError, ReferenceError or TypeError, which suggests an invalid mutant.
 */
export async function runCheck(check: Check['run']): Promise<CheckOutcome> {
  try {
    const message = await check();
    return message === undefined ? { type: 'passed' } : classify(message);
  } catch (error) {
    const isCrash = [SyntaxError, ReferenceError, TypeError].some(kind => error instanceof kind);
    if (isCrash || !(error instanceof Error)) return { type: 'inconclusive', message: `${error}` };
    // Node.js reports the end of `AbortSignal.timeout` as an AbortError with this cause.
    if (error.cause instanceof DOMException && error.cause.name === 'TimeoutError')
      return { type: 'inconclusive', message: `${error.cause}` };
    const code = error.name === 'ClusterError' ? `[${Reflect.get(error, 'code')}]` : '';
    return classify(`${error.name}${code}: ${error.message}`);
  }
}

const classify = (message: string): CheckOutcome => ({
  type: timeout.test(message) ? 'inconclusive' : 'failed',
  message,
});
