import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test.serial(
  'dump.txt records a leader stepping down, and log files are readable only by their owner',
  async t => {
    const cluster = await TestCluster.start(t, { hasTextRecords: true });
    const leader = await cluster.leader();
    const nodeNumber = leader.slice(1);
    const folder = join(cluster.folder, 'data', `logs_node_${nodeNumber}`);
    const dump = (): string => readFileSync(join(folder, 'dump.txt'), 'utf8');
    await until('a lease renewal', () =>
      dump().includes(`Leader ${nodeNumber} sending heartbeat & Renewing Lease`),
    );
    t.true(
      dump().indexOf(`Node ${nodeNumber} became the leader`) < dump().indexOf('& Renewing Lease'),
      'the election is recorded before the lease renewal',
    );
    await cluster.kill(...cluster.ids.filter(id => id !== leader));
    const lines = `Leader ${nodeNumber} lease renewal failed. Stepping Down.\n${nodeNumber} Stepping down\n`;
    await until('the step-down lines', () => dump().includes(lines));
    for (const path of [
      join(folder, 'dump.txt'),
      join(folder, 'logs.txt'),
      join(cluster.folder, 'data/logs', `${leader}.log`),
    ]) {
      t.is(statSync(path).mode & 0o777, 0o600, path);
    }
  },
);
