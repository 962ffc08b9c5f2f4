import { system } from '../../../common/platform/system.ts';
import type { JobBackend } from '../backend/backend.ts';
import {
  type HeldJob,
  type LeaseLoss,
  LeaseRenewer,
  processNowMs,
  type RenewerCommand,
  type RenewerMessage,
} from './lease-renewer.ts';
import { openRenewalChannel, type RenewalChannel } from './renewal-thread.ts';

const restartDelayMinMs = 1000;
const restartDelayMaxMs = 60_000;

type RenewalListener = {
  readonly onLost: (leaseLoss: LeaseLoss) => void;
  readonly onRenewed?: (token: number) => void;
  /** Called when renewal moves to the worker's own event loop. */
  readonly onThreadFailure: (error: Error) => void;
};

/**
 * A worker's handle to the shared lease renewal thread. It connects before any job is claimed,
 * because the thread takes time to start.
 */
export class LeaseRenewerHandle {
  readonly #backend: JobBackend;
  readonly #listener: RenewalListener;
  readonly #jobs = new Map<number, HeldJob>();
  #channel: RenewalChannel | undefined;
  /** Renews leases on this event loop from a thread's failure until its replacement is ready. */
  #fallbackRenewer: LeaseRenewer | undefined;
  #restartDelayMs = restartDelayMinMs;
  #endedTokens: number[] = [];
  #isClosed = false;
  readonly #start = Promise.withResolvers<void>();
  /** Resolves once the thread runs or has failed, or the handle is closed. */
  readonly started = this.#start.promise;

  constructor(backend: JobBackend, listener: RenewalListener) {
    this.#backend = backend;
    this.#listener = listener;
    this.#startThread();
  }

  begin(jobs: readonly HeldJob[]): void {
    const renewedAtMs = processNowMs();
    for (const { id, token, leaseMs } of jobs) {
      this.#jobs.set(token, { id, token, leaseMs, renewedAtMs });
    }
    this.#send({ type: 'begin', jobs });
  }

  /** Stops renewing a job's lease. Calls in one event-loop iteration share a message. */
  end(token: number): void {
    this.#jobs.delete(token);
    this.#endedTokens.push(token);
    if (this.#endedTokens.length > 1) return;
    system.setImmediate(() => {
      this.#send({ type: 'end', tokens: this.#endedTokens });
      this.#endedTokens = [];
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#start.resolve();
    this.#fallbackRenewer?.close();
    await this.#channel?.close();
  }

  #startThread(): void {
    if (this.#isClosed) return;
    try {
      this.#channel = openRenewalChannel(this.#backend.address, {
        onMessage: message => this.#receive(message),
        onFailure: cause => this.#fallBack(cause),
      });
    } catch (error) {
      // Deferred so that the caller of `new Worker` can attach its error listener first.
      system.setImmediate(() => this.#fallBack(error));
    }
  }

  #fallBack(cause: unknown): void {
    this.#start.resolve();
    if (this.#isClosed) return;
    system.setTimeout(() => this.#startThread(), this.#restartDelayMs).unref();
    this.#restartDelayMs = Math.min(restartDelayMaxMs, 2 * this.#restartDelayMs);
    if (this.#fallbackRenewer !== undefined) return;
    const receive = (message: RenewerMessage): void => this.#receive(message);
    this.#switchRenewer(new LeaseRenewer(this.#backend, receive, receive));
    const message =
      `the lease renewal thread failed (${String(cause)}). Until it runs, leases are renewed ` +
      "on the worker's event loop, so a handler that blocks the loop can lose its job.";
    this.#listener.onThreadFailure(new Error(message, { cause }));
  }

  /**
   * Moves lease renewal for all jobs to `fallback`, which runs on this event loop. If `fallback` is
   * undefined, moves it back to the renewal thread.
   */
  #switchRenewer(fallback: LeaseRenewer | undefined): void {
    this.#fallbackRenewer?.close();
    this.#fallbackRenewer = fallback;
    this.#send({ type: 'begin', jobs: [...this.#jobs.values()] });
  }

  #receive(message: RenewerMessage): void {
    if (message === 'ready') {
      this.#start.resolve();
      if (this.#fallbackRenewer !== undefined) this.#switchRenewer(undefined);
    } else if ('standing' in message) {
      if (message.standing !== 'unconfirmed') this.#jobs.delete(message.token);
      this.#listener.onLost(message);
    } else {
      for (const token of message.tokens) {
        const job = this.#jobs.get(token);
        if (job !== undefined) this.#jobs.set(token, { ...job, renewedAtMs: message.atMs });
        this.#listener.onRenewed?.(token);
      }
    }
  }

  #send(command: RenewerCommand): void {
    if (this.#fallbackRenewer === undefined) this.#channel?.send(command);
    else this.#fallbackRenewer.handle(command);
  }
}
