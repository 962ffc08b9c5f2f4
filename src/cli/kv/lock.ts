import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants, hostname } from 'node:os';
import { RequestProblem } from '../../api/core/problem.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { onAbort } from '../../common/platform/abort.ts';
import { msPerSecond } from '../../common/units.ts';
import { LeaseLostError } from '../../sdk/client/errors.ts';
import { acquireLock } from '../../sdk/client/leases/acquire-lock.ts';
import type { HeldLock } from '../../sdk/client/leases/locks.ts';
import type { ClientSession } from '../../sdk/client/transport/transport.ts';
import { timeoutMaxMs } from '../../sdk/session/call-options.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { isPathSegment } from '../support/gateway.ts';
import { printNotice, printResult } from '../support/print.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import { withClient } from '../support/with-client.ts';
import { getSession } from './session.ts';

type LockOptions = ClientOptions & {
  /** Seconds after which the lock expires unless it is renewed. */
  readonly ttl: number;
  /** Maximum number of seconds to wait for the lock. */
  readonly wait: number;
};

const signalExitCodeBase = 128;
/** Time between SIGTERM and SIGKILL after the lock is lost. */
const killGraceMs = 5000;

/**
 * `gossip-raft lock NAME -- command`: runs the command while holding the lock, and terminates it if
 * the lock is lost. Exits with the command's exit code.
 */
export function runWithLock(
  name: string,
  args: readonly string[],
  options: LockOptions,
): Promise<void> {
  const run = async (session: ClientSession): Promise<void> => {
    const { token, keeper } = await waitForLock(session, name, options);
    printResult(options, { lock: name, token });
    try {
      process.exitCode = await runWhileHeld({ name, token, signal: keeper.signal }, args);
    } finally {
      // A failed release is harmless: the lock is already lost or will expire.
      await keeper.revoke().catch(() => undefined);
    }
  };
  // The route with which a client waits has the name in its path.
  return options.wait > 0 && !isPathSegment(name)
    ? withClient(options, client => run(getSession({ client })))
    : withBackend(options, sessions, run);
}

const sessions: Backends<ClientSession> = {
  grpc: client => getSession({ client }),
  gateway: getSession,
};

/** SIGINT and SIGTERM end the wait, and give up the place in the queue. */
export async function waitForLock(
  session: ClientSession,
  name: string,
  { ttl, wait }: LockOptions,
) {
  const interruption = new AbortController();
  const interrupt = (): void => interruption.abort();
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  const waitMs = msPerSecond * wait;
  // A request that starts late in the wait would otherwise outlast it by its own long timeout.
  const timeout = new StartupError(`cannot acquire lock ${name}: the cluster is unavailable`);
  const timer = setTimeout(() => interruption.abort(timeout), waitMs + 2 * commandTimeoutMs);
  try {
    return await acquireLock(session, {
      name,
      holder: `${hostname()}:${process.pid}`,
      // Scripts read HOST:PID:UUID from the lock routes.
      makeUnique: holder => `${holder}:${randomUUID()}`,
      ttlMs: msPerSecond * ttl,
      waitMs,
      timeoutMs: Math.min(Math.max(waitMs, commandTimeoutMs), timeoutMaxMs),
      signal: interruption.signal,
    });
  } catch (error) {
    // Waits until the session has revoked the lease, which would otherwise stay in the queue.
    await session.close();
    if (error === timeout) throw error;
    const isHeld = error instanceof RequestProblem && error.code === 'lockHeld';
    if (isHeld || interruption.signal.aborted) {
      throw new StartupError(
        `lock ${name} is held by another client; try again later or use --wait`,
      );
    }
    if (!(error instanceof RequestProblem || error instanceof LeaseLostError)) throw error;
    throw new StartupError(`cannot acquire lock ${name}: ${error.message}`);
  } finally {
    clearTimeout(timer);
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  }
}

/** Runs the command until it exits. Returns its exit code, or 128 + the signal number. */
async function runWhileHeld(
  lock: HeldLock,
  [program = '', ...args]: readonly string[],
): Promise<number> {
  const env = { ...process.env, LOCK_NAME: lock.name, LOCK_TOKEN: String(lock.token) };
  if (process.platform === 'win32' && /\.(cmd|bat)$/i.test(program))
    throw new StartupError(`${program} cannot be started directly; put "cmd /c" before it`);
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
    // On Windows, signals come from the console, which sends them to the command too.
    if (process.platform === 'win32') return;
    // On Ctrl-C the terminal already sends SIGINT to the child. Do not forward it, because a second
    // SIGINT force-quits many programs.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, forwardSignal);
  const unsubscribe = onAbort(lock.signal, () => terminateOnLockLoss(child, lock.name));
  return await exitCodePromise.finally(unsubscribe);
}

function terminateOnLockLoss(child: ChildProcess, name: string): void {
  printNotice(`lost lock ${name}; terminating the command`);
  child.kill('SIGTERM');
  setTimeout(() => child.kill('SIGKILL'), killGraceMs).unref();
}
