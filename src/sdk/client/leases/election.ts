import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { getLockOwner } from '../../lock-owner.ts';
import { type StreamOptions, type Subscription, subscribe } from '../../session/subscription.ts';
import {
  type CallOptions,
  checkCallOptions,
  selectCallOptions,
} from '../arguments/call-options.ts';
import { object, pathName } from '../arguments/checks.ts';
import type { ClientSession } from '../transport/transport.ts';
import { type AcquireOptions, acquireFields, acquireLock } from './acquire-lock.ts';
import {
  checkHolder,
  decodeHolder,
  followHolders,
  type LockHolder,
  readHolder,
} from './lock-holders.ts';
import type { HeldLock } from './locks.ts';

/** A term as leader. Its `signal` aborts when the term ends; its `token` fences writes. */
export type Leadership = HeldLock & {
  /** Steps down, so that the next candidate becomes leader. */
  resign(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
};

const checkCampaign = object<AcquireOptions>(acquireFields);

/** Elects one leader among processes. The leader holds the lock with the election's name. */
export class Election {
  readonly #session: ClientSession;
  readonly name: string;

  constructor(session: ClientSession, name: string) {
    pathName(name, 'election: name');
    this.#session = session;
    this.name = name;
  }

  /**
   * Waits until this candidate is the leader. Candidates take turns in the order of arrival.
   * Observers see `holder`, such as an address, which need not be unique.
   *
   * @example
   * const leadership = await client.election('scheduler').campaign('worker-a');
   * await client.kv.put('scheduler/state', 'running', { fence: leadership });
   * await leadership.resign();
   */
  async campaign(holder: string, options: AcquireOptions = {}): Promise<Leadership> {
    checkHolder(holder, 'election.campaign: holder');
    checkCampaign(options, 'election.campaign: options');
    const { name } = this;
    const acquisition = acquireLock(this.#session, { ...options, name, holder });
    const { token, keeper } = await getLockOwner().adopt(
      name,
      acquisition,
      `the leadership of ${JSON.stringify(name)}`,
    );
    return {
      name,
      token,
      signal: keeper.signal,
      [Symbol.asyncDispose]: () => getLockOwner().track(keeper.revoke({})),
      async resign(...args) {
        await getLockOwner().track(
          keeper.revoke(selectCallOptions(args, 'leadership.resign: options')),
        );
      },
    };
  }

  /** Returns the leader, or undefined if there is none. */
  async leader(options: CallOptions = {}): Promise<LockHolder | undefined> {
    checkCallOptions(options, 'election.leader: options');
    return await readHolder(this.#session, this.name, options);
  }

  /**
   * Streams the current leader and each new one, or undefined while there is none. It skips leaders
   * that came and went while it was disconnected.
   */
  observe(options: StreamOptions = {}): Subscription<LockHolder | undefined> {
    checkCallOptions(options, 'election.observe: options');
    return subscribe(this.#session, options, async call => {
      const holders = followHolders(this.#session, this.name, call);
      return decodeHolders(await holders.next(), holders);
    });
  }
}
guardMethods(Election.prototype, 'election', { campaign: 2, leader: 1, observe: 1 }, ['observe']);

type Holders = ReturnType<typeof followHolders>;

async function* decodeHolders(
  first: Awaited<ReturnType<Holders['next']>>,
  later: Holders,
): AsyncGenerator<[LockHolder | undefined], void> {
  if (first.done) return;
  yield [first.value && decodeHolder(first.value)];
  for await (const holder of later) yield [holder && decodeHolder(holder)];
}
