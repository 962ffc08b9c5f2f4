import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants, hostname } from 'node:os';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { type HeldLock, LockWaiters } from '../../client/kv/lock-waiters.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { TransactionResult } from '../../machines/runtime/transaction.ts';
import type { ClientOptions } from '../support/access.ts';
import { printNotice, printResult } from '../support/print.ts';
import { submitOperation } from '../support/run-operation.ts';
import { withClient } from '../support/with-client.ts';
import { keepAlive } from './keep-alive.ts';

type LockOptions = ClientOptions & {
  /** Seconds after which the lock expires unless it is renewed. */
  readonly ttl: number;
  /** Maximum number of seconds to wait for the lock. */
  readonly wait: number;
};

const msPerSecond = 1000;
const signalExitCodeBase = 128;
/** Time between SIGTERM and SIGKILL after the lock is lost. */
const killGraceMs = 5000;

/**
 * `gossip-raft lock NAME -- command`: runs the command while holding the lock, and terminates it if
 * the lock is lost. Exits with the command's exit code.
 */
export const runWithLock = (
  name: string,
  args: readonly string[],
  options: LockOptions,
): Promise<void> =>
  withClient(options, async client => {
    const ttlMs = msPerSecond * options.ttl;
    const heldLock = await acquireLock(client, name, { ttlMs, waitMs: msPerSecond * options.wait });
    if (heldLock === undefined) {
      throw new StartupError(
        `lock ${name} is held by another client; try again later or use --wait`,
      );
    }
    printResult(options, { lock: name, token: heldLock.token });
    try {
      process.exitCode = await runWhileHeld(client, { ...heldLock, ttlMs }, name, args);
    } finally {
      // A failed release is harmless: the lock is already lost or will expire.
      await submitOperation(client, {
        op: 'keys.release',
        lock: name,
        token: heldLock.token,
      }).catch(() => undefined);
    }
  });

async function acquireLock(
  client: ClusterClient,
  name: string,
  { ttlMs, waitMs }: { readonly ttlMs: number; readonly waitMs: number },
): Promise<HeldLock | undefined> {
  const holder = `${hostname()}:${process.pid}:${randomUUID()}`;
  const leaseOptions = { ttlMs, lease: undefined, waits: waitMs > 0 };
  const result = await submitOperation(client, {
    op: 'keys.acquire',
    lock: name,
    holder,
    ...leaseOptions,
  });
  if (result.type === 'aborted' && result.reason === 'lockHeld') return undefined;
  const [answer] = result.type === 'done' ? result.answers : [];
  if (answer?.op !== 'keys.acquire') {
    throw new StartupError(`cannot acquire lock ${name}: ${describeFailure(result)}`);
  }
  const { token, lease, revision, ticket = 0 } = answer;
  if (token !== undefined) return { type: 'held', token, lease, revision };
  const controller = new AbortController();
  const cancel = (): void => controller.abort();
  process.once('SIGINT', cancel);
  process.once('SIGTERM', cancel);
  const waiter = { ...answer, lock: name, holder, ticket, isPrivate: true };
  const outcome = await new LockWaiters(client).wait(waiter, { waitMs, signal: controller.signal });
  process.off('SIGINT', cancel);
  process.off('SIGTERM', cancel);
  return outcome.type === 'held' ? outcome : undefined;
}

const describeFailure = (result: TransactionResult): string =>
  result.type === 'aborted' ? result.reason : 'unexpected response from the cluster';

/** Runs the command while renewing the lock. Returns its exit code, or 128 + the signal number. */
async function runWhileHeld(
  client: ClusterClient,
  heldLock: HeldLock & { readonly ttlMs: number },
  name: string,
  [program = '', ...args]: readonly string[],
): Promise<number> {
  const env = { ...process.env, LOCK_NAME: name, LOCK_TOKEN: String(heldLock.token) };
  const child = spawn(program, args, { stdio: 'inherit', env });
  const exitCodePromise = new Promise<number>((resolve, reject) => {
    child.once('error', ({ message }) => {
      reject(new StartupError(`${program} cannot be started: ${message}`));
    });
    child.once('exit', (code, signal) => {
      resolve(code ?? signalExitCodeBase + (signal === null ? 0 : constants.signals[signal]));
    });
  });
  // Forward signals to the command. The lock is released only after the command exits.
  const forwardSignal = (signal: NodeJS.Signals): void => {
    // On Ctrl-C the terminal already sends SIGINT to the child. Do not forward it, because a second
    // SIGINT force-quits many programs.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, forwardSignal);
  const stopRenewing = keepAlive(client, heldLock, () => terminateOnLockLoss(child, name));
  return await exitCodePromise.finally(stopRenewing);
}

function terminateOnLockLoss(child: ChildProcess, name: string): void {
  printNotice(`lost lock ${name}; terminating the command`);
  child.kill('SIGTERM');
  setTimeout(() => child.kill('SIGKILL'), killGraceMs).unref();
}
