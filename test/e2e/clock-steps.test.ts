import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { hourMs } from '../../src/common/units.ts';
import { SteppedClock } from '../fixtures/clock-step.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

for (const [state, offsetMs] of [
  ['slow', -2 * hourMs],
  ['fast', 2 * hourMs],
] as const) {
  test.serial(
    `dates follow the correction of a leader's ${state} clock, and TTLs do not`,
    async t => {
      const cluster = await TestCluster.create(t, { count: 1 });
      const clock = new SteppedClock(join(cluster.folder, 'clock'), offsetMs);
      cluster.startServer('n0', clock.execArgv);
      cluster.startGateway();
      await cluster.leader();
      const measureOffsetMs = async (): Promise<number> => {
        const { body } = await cluster.send('POST', '/v1/jobs', '{"queue":"mail","payload":1}');
        const job = await cluster.get<{ added_at: string }>(`/v1/jobs/${JSON.parse(body).id}`);
        return Date.parse(job.body.added_at) - Date.now();
      };
      t.true(Math.abs((await measureOffsetMs()) - offsetMs) < 60_000);
      await cluster.send('PUT', '/v1/kv/long?ttl=600', 'x');
      await cluster.send('PUT', '/v1/kv/short?ttl=2', 'x');
      const { term } = await cluster.view();

      clock.setOffset(0);
      await until('correct dates', async () => Math.abs(await measureOffsetMs()) < 60_000);
      await until('the short TTL to end', async () => {
        return (await cluster.send('GET', '/v1/kv/short')).status === 404;
      });
      t.is((await cluster.send('GET', '/v1/kv/long')).status, 200);
      t.is((await cluster.view()).term, term);
    },
  );
}

test.serial(
  'a lease without keep-alives ends although its leader stalls again and again',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
    const putWithLease = async (key: string, ttlMs: number): Promise<void> => {
      const { body } = await cluster.send('POST', '/v1/leases', JSON.stringify({ ttlMs }));
      const { status } = await cluster.send(
        'PUT',
        `/v1/kv/${key}?lease=${JSON.parse(body).lease}`,
        'x',
      );
      t.is(status, 201);
    };
    await putWithLease('lock', 6000);
    const isHeld = async () => (await cluster.send('GET', '/v1/kv/lock')).status !== 404;
    // The leader runs for at least a second between stalls, so six rounds use up the lease.
    for (let round = 0; round < 9 && (await isHeld()); round += 1) {
      // Short leases keep a timer due, by which the leader notices each stall.
      for (let index = 0; index < 20; index += 1) {
        await putWithLease(`session-${round}-${index}`, 2000);
        await wait(50);
      }
      cluster.signal('n0', 'SIGSTOP');
      await wait(300);
      cluster.signal('n0', 'SIGCONT');
    }
    t.false(await isHeld());
  },
);

for (const isMonotonicToo of [false, true]) {
  const clocks = isMonotonicToo ? 'both clocks' : 'the wall clock';
  test.serial(`a cluster serves after its computer has slept for hours by ${clocks}`, async t => {
    const cluster = await TestCluster.create(t, { count: 3 });
    const clock = new SteppedClock(join(cluster.folder, 'clock'), 0, { isMonotonicToo });
    const processes = [
      ...cluster.ids.map(id => cluster.startServer(id, clock.execArgv)),
      cluster.startGateway(undefined, clock.execArgv),
    ];
    await cluster.waitForHealth('GREEN');
    await cluster.send('PUT', '/v1/kv/before', 'x');

    for (const child of processes) child.kill('SIGSTOP');
    clock.step(8 * hourMs);
    // Every election timer expires meanwhile.
    await wait(3000);
    for (const child of processes) child.kill('SIGCONT');

    await until(
      'a write',
      async () => (await cluster.send('PUT', '/v1/kv/after', 'y')).status < 300,
    );
    t.is((await cluster.send('GET', '/v1/kv/before')).body, 'x');
    await cluster.waitForHealth('GREEN');
    t.true(processes.every(({ exitCode }) => exitCode === null));
  });
}
