import type { Principal } from '../../machines/auth/principal.ts';
import { encodeCommand, encodeRequest, encodeTransact } from '../../machines/runtime/command.ts';
import type { Result } from '../../machines/runtime/result.ts';
import { toSessionId } from '../../machines/runtime/retries/session-ids.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { HostContext } from './host-context.ts';

/** Receives undefined if the proposal was rejected or its outcome is unknown. */
type ResultCallback = (result: Result | undefined) => void;
/** Wraps an encoded command with the verified caller of each of its transactions. */
type AttachPrincipals = (command: Uint8Array, principals: readonly Principal[]) => Uint8Array;

/**
 * Client session for writes that the server submits itself. The session is opened by the first
 * write of each leadership.
 */
export class InternalSession {
  readonly #context: Pick<HostContext, 'requests' | 'applyLoop'>;
  readonly #attachPrincipals: AttachPrincipals;
  #sessionId: number | undefined;
  #isOpening = false;
  #lastSequence = 0;
  #queuedCommands: {
    readonly transaction: Transaction;
    readonly principal: Principal;
    readonly callback: ResultCallback;
  }[] = [];
  readonly #callbacksBySequence = new Map<number, ResultCallback>();

  constructor(
    context: Pick<HostContext, 'requests' | 'applyLoop'>,
    attachPrincipals: AttachPrincipals = command => command,
  ) {
    this.#attachPrincipals = attachPrincipals;
    this.#context = context;
  }

  async transact(
    transaction: Transaction,
    principal: Principal = { kind: 'anonymous' },
  ): Promise<Result | undefined> {
    const result = await this.#submit(transaction, principal);
    // A command is sent only once, so it had no effect if its session had been evicted.
    return result?.type === 'sessionExpired' ? this.#submit(transaction, principal) : result;
  }

  #submit(transaction: Transaction, principal: Principal): Promise<Result | undefined> {
    return new Promise(resolve => {
      this.#queuedCommands.push({ transaction, principal, callback: resolve });
      if (this.#sessionId !== undefined) this.#sendQueuedCommands(this.#sessionId);
      else this.#openSession();
    });
  }

  #openSession(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    const { requests, applyLoop } = this.#context;
    requests.propose(
      [this.#attachPrincipals(encodeCommand({ type: 'openSession', nonce: '' }), [])],
      outcome => {
        if (outcome.type !== 'appended') this.#failPending();
        else {
          const { position } = outcome;
          requests.appliedAt(position, isApplied => {
            if (isApplied) this.#onOpened(toSessionId(applyLoop.state, position.index));
            else this.#failPending();
          });
        }
      },
    );
  }

  #onOpened(session: number): void {
    this.#isOpening = false;
    this.#sessionId = session;
    this.#context.requests.subscribe(session, {
      acknowledged: ({ sequence, result }) => {
        const callback = this.#callbacksBySequence.get(sequence);
        this.#callbacksBySequence.delete(sequence);
        callback?.(result);
        // The next write opens a new session.
        if (result.type === 'sessionExpired' && this.#sessionId === session)
          this.#sessionId = undefined;
      },
      ended: () => this.#failPending(),
    });
    this.#sendQueuedCommands(session);
  }

  #sendQueuedCommands(session: number): void {
    const queuedCommands = this.#queuedCommands;
    this.#queuedCommands = [];
    for (const { transaction, principal, callback } of queuedCommands) {
      this.#lastSequence += 1;
      const sequence = this.#lastSequence;
      this.#callbacksBySequence.set(sequence, callback);
      const [oldestSequence = sequence] = this.#callbacksBySequence.keys();
      const request = encodeRequest({ transaction, idempotency: undefined });
      const command = encodeTransact({ session, ackedBelow: oldestSequence }, [
        { sequence, request },
      ]);
      this.#context.requests.propose([this.#attachPrincipals(command, [principal])], outcome => {
        if (outcome.type === 'appended') return;
        this.#callbacksBySequence.delete(sequence);
        callback(undefined);
      });
    }
  }

  /** Drops the session and fails all pending writes. Those already proposed may still commit. */
  #failPending(): void {
    this.#isOpening = false;
    this.#sessionId = undefined;
    const callbacks = [
      ...this.#callbacksBySequence.values(),
      ...this.#queuedCommands.map(({ callback }) => callback),
    ];
    this.#callbacksBySequence.clear();
    this.#queuedCommands = [];
    for (const callback of callbacks) callback(undefined);
  }
}
