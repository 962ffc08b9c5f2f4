import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import { proposeTick } from '../../host/core/propose-tick.ts';
import { isServed, whenServed } from '../../host/core/upgrading.ts';
import { describePrincipal } from '../../machines/auth/caller.ts';
import { authLimits } from '../../machines/auth/state.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import { coreRejectionToRefusal } from './rejections.ts';

/**
 * Retries of a request within this time share one audit record, so that they cannot push older
 * records out of the audit trail.
 */
const retryDedup = { windowMs: 60_000, requestsMax: 1 };

/** Writes the requests of one admin RPC, and who made them, to the audit trail. */
export class RequestAuditor {
  readonly #context: ServerContext;
  readonly #dedup: typeof retryDedup;
  #lastRecords: readonly { readonly key: string; readonly atMs: number }[] = [];

  /** A repetition of one of the last `requestsMax` requests within `windowMs` is not recorded. */
  constructor(context: ServerContext, dedup = retryDedup) {
    this.#dedup = dedup;
    this.#context = context;
  }

  /**
   * Appends the audit record before the action runs, because the action may end this server's
   * leadership. If `done` receives a refusal, nothing was recorded and the action must not run.
   */
  record(caller: RpcCaller, request: string, done: (refusal?: Refused) => void): void {
    const { access, applyLoop, host, requests } = this.#context;
    if (!access.isEnabled) {
      done();
      return;
    }
    const author = describePrincipal(applyLoop.state.states, access.identify(caller));
    const action = truncateUtf8(`REQUEST ${request}`, authLimits.actionBytes);
    const dedupKey = `${host.view().term} ${author} ${action}`;
    const { windowMs, requestsMax } = this.#dedup;
    if (
      this.#lastRecords.some(({ key, atMs }) => key === dedupKey && host.now() - atMs < windowMs)
    ) {
      done();
      return;
    }
    const operations = [{ op: 'auth.record', author, action } as const];
    const allow = (): void => {
      const record = { key: dedupKey, atMs: host.now() };
      this.#lastRecords = [...this.#lastRecords, record].slice(-requestsMax);
      done();
    };
    // An upgrade can need the removal of a member, so the record follows the action then.
    if (!isServed(applyLoop.state) && host.view().role === 'leader') {
      whenServed(this.#context, () => void proposeTick(this.#context, operations));
      allow();
      return;
    }
    const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    requests.propose([command], result =>
      result.type === 'appended' ? allow() : done(coreRejectionToRefusal(result)),
    );
  }
}
