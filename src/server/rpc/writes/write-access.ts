import { needs } from '../../../machines/contract/permission.ts';
import {
  authorize,
  authorizeSession,
  authorizeTransaction,
} from '../../../machines/runtime/access/authorize.ts';
import type { TransactCommand } from '../../../machines/runtime/command.ts';
import { isFutureSession } from '../../../machines/runtime/retries/session-ids.ts';
import type { PutEntriesRequest } from '../../../transport/generated/gossipraft/PutEntriesRequest.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import { readTokens } from '../../../transport/wire/access.ts';
import type { AccessRule } from '../../access/access-control.ts';
import type { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { createRefusal } from '../rejections.ts';
import { refuseOtherAccount } from './owner-access.ts';

/** Requires ownership of a session, whose results and sequence numbers are private. */
export const sessionOwnerRule = (context: ServerContext, session: number): AccessRule => ({
  authorize: (authContext, principal) =>
    authorize(authContext, principal, needs.authenticated()) ??
    authorizeSession(context.applyLoop.state, principal, session),
});

/**
 * Refuses a session whose opening entry this server has not applied yet, as can happen on a new
 * leader. Until then the server cannot tell which client the session belongs to.
 */
export const refuseUnappliedSession = (
  context: ServerContext,
  session: number,
): Refused | undefined =>
  context.access.isEnabled && isFutureSession(context.applyLoop.state, session)
    ? createRefusal(
        'REFUSAL_TRANSFERRING',
        `the leader has not yet applied the entry that opens session ${session}; retry the request`,
      )
    : undefined;

/** The transactions of one PutEntries message, each with its caller. */
export class WriteBatch {
  readonly #context: ServerContext;
  readonly #sender: RpcCaller;
  readonly #commands: readonly TransactCommand[];
  readonly #callers: readonly RpcCaller[];

  /** Throws a MalformedMessage if the tokens do not match the transactions. */
  constructor(
    context: ServerContext,
    sender: RpcCaller,
    request: PutEntriesRequest,
    commands: readonly TransactCommand[],
  ) {
    const transactionCount = commands.reduce((sum, { items }) => sum + items.length, 0);
    this.#context = context;
    this.#sender = sender;
    this.#commands = commands;
    this.#callers = readTokens(request, transactionCount).map(token => sender.forward(token));
  }

  /** Returns a refusal that names the denied transactions. The client resends the others. */
  check(isCurrent: boolean): Refused | undefined {
    const context = this.#context;
    for (const { session } of this.#commands) {
      const refusal =
        refuseUnappliedSession(context, session) ??
        context.access.check(this.#sender, sessionOwnerRule(context, session), isCurrent);
      if (refusal !== undefined) return refusal;
    }
    const refusals = this.#commands
      .flatMap(({ items }) => items)
      .map(({ transaction }, index) => {
        const rule: AccessRule = {
          authorize: (authContext, principal) =>
            authorizeTransaction(authContext, principal, transaction),
        };
        return context.access.check(this.#callers[index] as RpcCaller, rule, isCurrent);
      });
    const firstRefusal = refusals.find(refusal => refusal !== undefined);
    if (firstRefusal === undefined)
      return refuseOtherAccount(context, this.#sender, this.#commands, this.#callers);
    // A refusal carries a single reason, so list only the transactions denied for the first reason.
    // The others are refused when the client resends them.
    const transactions = [...refusals.keys()].filter(
      index => refusals[index]?.reason === firstRefusal.reason,
    );
    return {
      ...firstRefusal,
      transactions,
      violations: transactions.map(index => refusals[index]?.detail ?? ''),
    };
  }

  /**
   * Adds each caller's verified identity to the encoded commands for the log. The identities
   * contain no secrets.
   */
  attribute(encodedCommands: readonly Uint8Array[]) {
    const { access } = this.#context;
    for (const caller of new Set(this.#callers)) access.countIfAnonymous(caller);
    const callers = this.#callers.values();
    const attributedCommands = this.#commands.map(command => ({
      ...command,
      items: command.items.map(({ sequence, idempotency, transaction }) => {
        const principal = access.identify(callers.next().value as RpcCaller);
        return { sequence, idempotency, transaction, principal };
      }),
    }));
    const sender = access.identify(this.#sender);
    const commands = attributedCommands.map(({ items }, index) =>
      access.attribute(
        encodedCommands[index] as Uint8Array,
        sender,
        items.map(({ principal }) => principal),
      ),
    );
    return { commands, decodedCommands: attributedCommands };
  }
}
