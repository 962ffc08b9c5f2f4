import { once } from 'node:events';
import { createServer } from 'node:net';
import test from 'ava';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { PortReservations } from '../../src/launcher/port-reservations.ts';

test('port reservations of concurrent clusters never overlap, even before any server listens', async t => {
  const runs = [new PortReservations(), new PortReservations()];
  const ports = await Promise.all(runs.flatMap(run => [run.reserve(), run.reserve()]));
  for (const run of runs) run.close();
  t.is(new Set(ports).size, 4);
  t.true(ports.every(port => port >= 10_100 && port <= 11_999));
});

test('reserve skips reserved and used ports, rejects when none is left, and reuses released ones', async t => {
  // No other test reserves ports in this range.
  const range = { firstPort: 10_090, lastPort: 10_095 };
  const [first, second] = [new PortReservations(range), new PortReservations(range)];
  const listener = createServer().listen(10_093, '127.0.0.1');
  t.teardown(() => {
    for (const resource of [first, second, listener]) resource.close();
  });
  await once(listener, 'listening');
  const ports = [await first.reserve(), await second.reserve()];
  t.deepEqual(
    ports.toSorted((a, b) => a - b),
    [10_091, 10_095],
  );
  await t.throwsAsync(second.reserve(), { instanceOf: StartupError, message: /10090 to 10095/ });
  first.close();
  t.is(await second.reserve(), ports[0] ?? 0);
});
