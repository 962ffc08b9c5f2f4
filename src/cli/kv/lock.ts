import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { constants, hostname } from 'node:os';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { type HeldLock, LockLine } from '../../client/kv/lock-waiters.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { TransactionResult } from '../../machines/runtime/transaction.ts';
import { operate } from '../support/one-operation.ts';
import { withClient } from '../support/with-client.ts';
import { keepAlive } from './keep-alive.ts';

type LockOptions = {
  readonly config: string;
  /** Seconds after which the lock expires unless it is renewed. */
  readonly ttl: number;
  /** Maximum number of seconds to wait for the lock. */
  readonly wait: number;
};

const msPerSecond = 1000;
const signalExitBase = 128;
/** Time between SIGTERM and SIGKILL after the lock is lost. */
const graceMs = 5000;

/**
 * `gossip-raft lock NAME -- command`: runs the command while holding the lock, and terminates it if
 * the lock is lost. Exits with the command's exit code.
 */
export const lock = (name: string, words: readonly string[], options: LockOptions): Promise<void> =>
  withClient(options, async client => {
    const ttlMs = msPerSecond * options.ttl;
    const held = await acquire(client, name, { ttlMs, waitMs: msPerSecond * options.wait });
    if (held === undefined) {
      throw new StartupError(
        `lock ${name} is held by another client; try again later or use --wait`,
      );
    }
    try {
      process.exitCode = await runHolding(client, { ...held, ttlMs }, name, words);
    } finally {
      // A failed release is harmless: the lock is already lost or will expire.
      await operate(client, { op: 'keys.release', lock: name, token: held.token }).catch(
        () => undefined,
      );
    }
  });

async function acquire(
  client: ClusterClient,
  name: string,
  { ttlMs, waitMs }: { readonly ttlMs: number; readonly waitMs: number },
): Promise<HeldLock | undefined> {
  const holder = `${hostname()}:${process.pid}:${randomUUID()}`;
  const hold = { ttlMs, lease: undefined, waits: waitMs > 0 };
  const result = await operate(client, { op: 'keys.acquire', lock: name, holder, ...hold });
  if (result.type === 'aborted' && result.reason === 'lockHeld') return undefined;
  const [answer] = result.type === 'done' ? result.answers : [];
  if (answer?.op !== 'keys.acquire') {
    throw new StartupError(`cannot acquire lock ${name}: ${reasonOf(result)}`);
  }
  const { token, lease, revision, ticket = 0 } = answer;
  if (token !== undefined) return { type: 'held', token, lease, revision };
  const gone = new AbortController();
  const leave = (): void => gone.abort();
  process.once('SIGINT', leave);
  process.once('SIGTERM', leave);
  const place = { ...answer, lock: name, holder, ticket, isPrivate: true };
  const ended = await new LockLine(client).wait(place, { waitMs, signal: gone.signal });
  process.off('SIGINT', leave);
  process.off('SIGTERM', leave);
  return ended.type === 'held' ? ended : undefined;
}

const reasonOf = (result: TransactionResult): string =>
  result.type === 'aborted' ? result.reason : 'unexpected response from the cluster';

/** Runs the command while renewing the lock. Returns its exit code, or 128 + the signal number. */
async function runHolding(
  client: ClusterClient,
  held: HeldLock & { readonly ttlMs: number },
  name: string,
  [program = '', ...words]: readonly string[],
): Promise<number> {
  const env = { ...process.env, LOCK_NAME: name, LOCK_TOKEN: String(held.token) };
  const child = spawn(program, words, { stdio: 'inherit', env });
  const ended = new Promise<number>((resolve, reject) => {
    child.once('error', ({ message }) => {
      reject(new StartupError(`${program} cannot be started: ${message}`));
    });
    child.once('exit', (code, signal) => {
      resolve(code ?? signalExitBase + (signal === null ? 0 : constants.signals[signal]));
    });
  });
  // Forward signals to the command. The lock is released only after the command exits.
  const pass = (signal: NodeJS.Signals): void => {
    // A terminal sends SIGINT to the child itself, and a second one force-quits many programs.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, pass);
  const stopKeeping = keepAlive(client, held, () => endAsLost(child, name));
  return await ended.finally(stopKeeping);
}

function endAsLost(child: ChildProcess, name: string): void {
  process.stderr.write(`lost lock ${name}; terminating the command\n`);
  child.kill('SIGTERM');
  setTimeout(() => child.kill('SIGKILL'), graceMs).unref();
}
