import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { type ProbeResult, probeTcp } from '../../../src/transport/grpc/tcp-probe.ts';
import { ReconnectProbe } from '../../../src/transport/peer/reconnect-probe.ts';
import { until } from '../../fixtures/until.ts';

/**
 * Feeds TCP probe results to an unresponsive peer link. Returns the number of probes until the link
 * reconnects, or undefined if it never does.
 */
async function healedAfter(
  t: { teardown(run: () => void): void },
  results: readonly ProbeResult[],
): Promise<number | undefined> {
  let probeCount = 0;
  let healedAt: number | undefined;
  const watch = new ReconnectProbe({
    address: () => ({ host: '127.0.0.1', port: 1 }),
    silentAfterMs: 2,
    onHealed: () => {
      healedAt ??= probeCount;
    },
    probe: () => {
      probeCount += 1;
      return Promise.resolve(results[probeCount - 1] ?? 'refused');
    },
  });
  watch.start();
  t.teardown(() => watch.stop());
  await until('all probe results are consumed', () => probeCount > results.length);
  return healedAt;
}

test('ReconnectProbe triggers a reconnect when a TCP probe succeeds after earlier probes timed out or found the peer unreachable', async t => {
  t.is(await healedAfter(t, ['silent', 'silent', 'open', 'open']), 3);
  t.is(await healedAfter(t, ['unreachable', 'open']), 2);
});

test('ReconnectProbe triggers no reconnect if TCP probes always succeeded (slow peer) or were refused (crashed peer)', async t => {
  t.is(await healedAfter(t, ['open', 'open', 'open']), undefined);
  t.is(await healedAfter(t, ['refused', 'open', 'open']), undefined);
});

test('a TCP probe reports an open port even if the event loop stalls beyond its timeout', async t => {
  const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  // From here, the event loop runs its timers before it polls for I/O.
  await nextTurn();
  const result = probeTcp({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }, 1);
  await new Promise(resolve => process.nextTick(resolve));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  t.is(await result, 'open');
});
