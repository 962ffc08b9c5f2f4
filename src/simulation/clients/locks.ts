import { onAbort, sleep } from '../../common/platform/abort.ts';
import type { HeldLock } from '../../sdk/client/leases/locks.ts';
import type { Environment } from '../cluster/environment.ts';
import { type Application, getOutcome } from './application.ts';

const lockName = 'sdk';

/** Competes for a lock, and checks that its holder learns of a loss before the lock can pass on. */
export async function runLockWorkload(application: Application): Promise<void> {
  const { client, env, random, stopping } = application;
  const { electionTimeoutMs } = env.options.timings;
  while (!stopping.aborted) {
    const ttlMs = electionTimeoutMs * random.pick([1, 4] as const);
    const lock = await client.locks
      .acquire(lockName, { ttlMs, signal: stopping })
      .catch(error => void getOutcome(error));
    if (lock !== undefined) {
      env.coverage.increment('client lock acquired');
      checkUntilAborted(lock, env);
      await sleep(random.between(0, 3) * electionTimeoutMs, lock.signal);
      if (lock.signal.aborted) env.coverage.increment('client lock lost');
      await lock.release().catch(getOutcome);
    }
    await sleep(random.between(0, 2) * electionTimeoutMs, stopping);
  }
}

/** Other workloads revoke any lease, which no holder can foresee. So only an expiry counts. */
function checkUntilAborted({ token, signal }: HeldLock, { checker, fail }: Environment): void {
  onAbort(signal, () => {
    if (checker.stateChecker.hasLockExpired(token))
      fail(`the lock with the token ${token} expired before its holder's signal aborted`);
  });
}
