import test from 'ava';
import { gatewayTimeoutMs } from '../../src/cli/cluster/snapshot.ts';
import { waitForLock } from '../../src/cli/kv/lock.ts';
import {
  countConcurrentSnapshots,
  snapshotTimeoutMs,
} from '../../src/client/cluster/take-snapshots.ts';
import { Session } from '../../src/sdk/session/session.ts';

test('snapshot --url outlasts the turns of all servers in a cluster of any size', t => {
  for (let members = 1; members <= 200; members += 1) {
    const turns = Math.ceil(members / countConcurrentSnapshots(members));
    t.true(turns * snapshotTimeoutMs < gatewayTimeoutMs, `${members} members`);
  }
});

test('lock retries its request for the time of --wait, as long as retries are deduplicated', async t => {
  for (const [wait, expectedMs] of [
    [0, 5000],
    [60, 60_000],
    [86_400, 600_000],
  ]) {
    const transport = { concurrencyMax: 1, close: () => undefined } as never;
    const session = new Session(transport, { timeoutMs: 5000, onRetry: undefined });
    session.write = ({ timeoutMs }) => Promise.reject(new Error(`${timeoutMs} ms`));
    await t.throwsAsync(waitForLock(session, 'door', { ttl: 10, wait } as never), {
      message: `${expectedMs} ms`,
    });
  }
});
