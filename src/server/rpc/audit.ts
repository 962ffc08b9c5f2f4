import { truncateUtf8 } from '../../common/codec/byte-string.ts';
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
const dedupWindowMs = 60_000;

/** Writes the requests of one admin RPC, and who made them, to the audit trail. */
export class RequestAuditor {
  readonly #context: ServerContext;
  #lastRecord: { readonly key: string; readonly atMs: number } | undefined;

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /**
   * Appends the audit record before the action runs, because the action may end this server's
   * leadership. If `done` receives a refusal, nothing was recorded and the action must not run.
   */
  record(caller: RpcCaller, request: string, done: (refusal?: Refused) => void): void {
    const { access, applyLoop, host, requests } = this.#context;
    if (!access.isAttributing) {
      done();
      return;
    }
    const author = describePrincipal(applyLoop.state.states, access.identify(caller));
    const action = truncateUtf8(`REQUEST ${request}`, authLimits.actionBytes);
    const dedupKey = `${host.view().term} ${author} ${action}`;
    if (this.#lastRecord?.key === dedupKey && host.now() - this.#lastRecord.atMs < dedupWindowMs) {
      done();
      return;
    }
    const operations = [{ op: 'auth.record', author, action } as const];
    const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    requests.propose([command], result => {
      if (result.type !== 'appended') return done(coreRejectionToRefusal(result));
      this.#lastRecord = { key: dedupKey, atMs: host.now() };
      done();
    });
  }
}
