import type { ConsumerWait } from '../../../api/journal/fields.ts';
import { awaitedConsumersMax } from '../../../common/consumer-limits.ts';
import { warnOnce } from '../../../common/errors/warn-once.ts';
import { AbortScope, onAbort, sleep, unlessAborted } from '../../../common/platform/abort.ts';
import { nextTurn, system } from '../../../common/platform/system.ts';
import { ProxyOutageError } from '../../http/proxy-error.ts';
import { isTransient } from '../../session/retry.ts';
import { SharedRenewals } from '../leases/shared-renewals.ts';
import { readAfter } from '../transport/bounded-reads.ts';
import type { ClientSession, ConsumerWaitBody } from '../transport/transport.ts';

/** The length of a long poll. Its response shows that the endpoint and the leader are not hung. */
const roundMs = 4000;
/** An endpoint that has not responded this long after the end of a round is probably hung. */
const graceMs = 1500;
/** The requests of a round end together. Their consumers share one if they return within this time. */
const regroupMs = 25;
/** How long the consumers do without long polls after one was refused. */
const refusalPauseMs = 60_000;

type Position = ConsumerWait['consumers'][number];
type Outcome = ConsumerWaitBody['consumers'][number];
type Group = {
  readonly positions: Position[];
  readonly outcomes: Promise<readonly Outcome[]>;
  readonly scope: AbortScope;
  abortedCount: number;
  /** The log index of the newest commit of its consumers. */
  commitIndex: number;
};

const hubs = new WeakMap<ClientSession, ConsumerHub>();

export function getConsumerHub(session: ClientSession): ConsumerHub {
  const hub = hubs.get(session) ?? new ConsumerHub(session);
  hubs.set(session, hub);
  return hub;
}

/** The requests that the consumers of one client share: a long poll, and the renewal of their locks. */
class ConsumerHub {
  readonly #session: ClientSession;
  readonly #renewalsByTtl = new Map<number, SharedRenewals>();
  /** The unsent groups. New waits have their own, so that a busy consumer interrupts no idle ones. */
  readonly #groups = new Map<'new' | 'idle', Group>();
  readonly #running = new Set<{ readonly name: string }>();
  #refusedUntilMs = 0;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Records that a consumer runs until `signal` aborts, and warns if it already does. */
  register(name: string, signal: AbortSignal): void {
    if (signal.aborted) return;
    if ([...this.#running].some(other => other.name === name))
      warnOnce(
        'consumer runs twice',
        `log.consume: this client already runs the consumer "${name}", so the new handler waits as its standby; to replace the old one, abort the "signal" of its call first`,
      );
    const call = { name };
    this.#running.add(call);
    onAbort(signal, () => this.#running.delete(call));
  }

  getRenewals(ttlMs: number): SharedRenewals {
    const renewals = this.#renewalsByTtl.get(ttlMs) ?? new SharedRenewals(this.#session.closing);
    this.#renewalsByTtl.set(ttlMs, renewals);
    return renewals;
  }

  /** Waits until the consumer is ready or changed. Returns undefined if the long poll fails. */
  async wait(
    position: Position,
    commitIndex: number,
    signal: AbortSignal,
  ): Promise<Outcome | undefined> {
    let outcome: Outcome | undefined;
    while (system.now() >= this.#refusedUntilMs) {
      signal.throwIfAborted();
      const { from } = outcome ?? position;
      outcome = await this.#join(
        outcome ? 'idle' : 'new',
        { ...position, from },
        commitIndex,
        signal,
      );
      if (outcome === undefined || outcome.ready || outcome.changed) return outcome;
    }
    return undefined;
  }

  async #join(kind: 'new' | 'idle', position: Position, commitIndex: number, signal: AbortSignal) {
    const open = this.#groups.get(kind);
    const canJoin =
      open?.scope.signal.aborted === false && open.positions.length < awaitedConsumersMax;
    const group = canJoin ? open : this.#openGroup(kind);
    const index = group.positions.push(position) - 1;
    group.commitIndex = Math.max(group.commitIndex, commitIndex);
    const unsubscribe = onAbort(signal, () => {
      group.abortedCount += 1;
      if (group.abortedCount === group.positions.length) group.scope.abort();
    });
    return (await unlessAborted(group.outcomes, signal).finally(unsubscribe))[index];
  }

  #openGroup(kind: 'new' | 'idle'): Group {
    const scope = new AbortScope();
    const delay = kind === 'idle' ? sleep(regroupMs, scope.signal) : nextTurn();
    const outcomes = delay.then(() => {
      if (this.#groups.get(kind) === group) this.#groups.delete(kind);
      return this.#send(group, scope.signal);
    });
    const group: Group = { positions: [], outcomes, scope, abortedCount: 0, commitIndex: 0 };
    this.#groups.set(kind, group);
    return group;
  }

  /** Returns no outcomes after a failure. Each consumer then finds out whether it is affected. */
  async #send(
    { positions: consumers, commitIndex }: Group,
    signal: AbortSignal,
  ): Promise<readonly Outcome[]> {
    const longPollMs = Math.ceil(roundMs - (system.now() % roundMs));
    const options = { signal, longPollMs, firstAttemptMs: graceMs, isUrgent: true };
    try {
      const body = await this.#session.read(options, (transport, attempt) =>
        transport.waitForConsumers(
          { consumers, waitMs: attempt.waitMs ?? 0, ...readAfter(commitIndex) },
          attempt,
        ),
      );
      return body.consumers;
    } catch (error) {
      // A proxy may refuse the route, or end long polls.
      const isRefusal = error instanceof ProxyOutageError || !isTransient(error);
      if (isRefusal && !signal.aborted) this.#refusedUntilMs = system.now() + refusalPauseMs;
      return [];
    }
  }
}
