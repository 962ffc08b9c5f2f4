import { copyOptions } from '../../common/copy-arguments.ts';
import { guardMethods } from '../../common/errors/surplus-arguments.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { ClusterInfo } from './cluster-status.ts';
import { Journal } from './journal/journal.ts';
import { KeyValueStore } from './keys/key-value.ts';
import { automaticFormat } from './keys/values.ts';
import { Election } from './leases/election.ts';
import { Leases } from './leases/leases.ts';
import { type HeldLock, type LockOptions, Locks, runWithLock } from './leases/locks.ts';
import { createMachineClient, type MachineClient } from './machine.ts';
import { Services } from './services.ts';
import type { TxnOperation } from './transactions/operations.ts';
import {
  type FencedWriteOptions,
  prepareTransaction,
  runTransaction,
  type TxnArgument,
  type TxnResult,
} from './transactions/transaction.ts';
import type { ClientSession } from './transport/transport.ts';

/**
 * A client from `createClient`. Calls retry across failovers until their deadline, and a write takes
 * effect at most once. A failed write had no effect unless the error's `outcome` is `unknown`.
 */
export class Client {
  readonly #session: ClientSession;
  /** The key-value store. */
  readonly kv: KeyValueStore;
  /** The journal. */
  readonly log: Journal;
  readonly leases: Leases;
  readonly locks: Locks;
  readonly services: Services;
  readonly cluster: ClusterInfo;

  constructor(session: ClientSession) {
    this.#session = session;
    this.kv = new KeyValueStore(session, automaticFormat);
    this.log = new Journal(session);
    this.leases = new Leases(session);
    this.locks = new Locks(session);
    this.services = new Services(session);
    this.cluster = new ClusterInfo(session);
  }

  /**
   * Runs `success` if all comparisons hold, and `failure` otherwise. If an operation fails, the call
   * rejects and none takes effect.
   *
   * @example
   * const { succeeded } = await client.transaction({
   *   compare: [{ key: 'owner', exists: false }],
   *   success: [
   *     { op: 'put', key: 'owner', value: 'ada' },
   *     { op: 'append', entries: [{ owner: 'ada' }] },
   *   ],
   * });
   */
  async transaction<
    const Success extends readonly TxnOperation[] = [],
    const Failure extends readonly TxnOperation[] = [],
  >(
    request: TxnArgument<Success, Failure>,
    options: FencedWriteOptions = {},
  ): Promise<TxnResult<Success, Failure>> {
    return await runTransaction<Success, Failure>(
      this.#session,
      prepareTransaction('transaction', request),
      options,
    );
  }

  /**
   * Waits for a lock, runs the function while renewing the lock, and releases it. Returns the
   * function's result, or rejects with a LeaseLostError if the lock was lost before it returned. The
   * function's signal also aborts with `options.signal`. Locks are not reentrant.
   *
   * @example
   * await client.lock('report', lock => client.kv.put('report/status', 'done', { fence: lock }));
   */
  lock<Result>(
    name: string,
    run: (lock: HeldLock) => Result,
    options: LockOptions = {},
  ): Promise<Awaited<Result>> {
    return runWithLock(this.#session, name, run, copyOptions(options));
  }

  /**
   * Returns the commands and queries of a custom state machine, typed from its definition. Calls are
   * refused while the servers run an older version.
   */
  machine<Definition extends MachineDefinition>(definition: Definition): MachineClient<Definition> {
    return createMachineClient(this.#session, definition);
  }

  /** Returns the election with this name, in which processes can campaign or which they observe. */
  election(name: string): Election {
    return new Election(this.#session, name);
  }

  /**
   * Ends all streams and pending calls, and gives up this client's locks, leaderships and leases. It
   * waits at most 2 s for the cluster. Afterwards, the client does not keep the process alive.
   */
  close(): Promise<void> {
    return this.#session.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
guardMethods(Client.prototype, 'client', { transaction: 2, lock: 3, machine: 1, election: 1 }, [
  'machine',
  'election',
]);
