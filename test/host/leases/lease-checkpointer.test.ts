import test from 'ava';
import { FakeLeader, leaseCheckpointCases } from './lease-checkpointer-cases.ts';

for (const { title, run } of leaseCheckpointCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}

function withLeases(thousands: number): FakeLeader {
  const leader = new FakeLeader();
  const grants = Array.from(
    { length: 1000 },
    () => ({ op: 'leases.grant', ttlMs: 3_600_000 }) as const,
  );
  for (let count = 0; count < thousands; count += 1) leader.propose(...grants).commit();
  return leader;
}

test('the leader records the remaining time of 200,000 idle leases with only one small log entry per minute', t => {
  const { leases, traffic } = withLeases(200).wait(600_000);
  t.is(leases.granted.size, 200_000);
  t.is(traffic.entries, 11);
  t.true(traffic.bytes < 100);
});

test('the leader batches the first keep-alives of 2,000 leases into log entries of at most 1,000 leases each', async t => {
  const leader = withLeases(2);
  const { entries } = leader.traffic;
  const outcomes = await Promise.all(
    Array.from({ length: 2000 }, (_, index) => leader.keepAlive([index + 1])),
  );
  t.is(leader.commit().traffic.entries - entries, 3);
  t.deepEqual([...new Set(await Promise.all(outcomes.map(read => read())))], ['confirmed']);
});
