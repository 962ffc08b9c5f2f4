import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import test from 'ava';
import { startCluster } from '../../src/testing/index.ts';
import { until } from '../fixtures/until.ts';

test('the BullMQ example ships each order once while the leader is killed', async t => {
  const cluster = await startCluster();
  t.teardown(() => cluster.stop());
  // The leader's gateway comes first, so that the kill also breaks every connection.
  const leader = await cluster.leader();
  const { endpoints, servers } = cluster;
  const offset = servers.indexOf(leader);
  const urls = [...endpoints.slice(offset), ...endpoints.slice(0, offset)];
  const example = spawn(process.execPath, ['docs/examples/run-bullmq.mjs', ...urls]);
  t.teardown(() => example.kill('SIGKILL'));
  const closed = once(example, 'close');
  const lines: string[] = [];
  let errors = '';
  createInterface({ input: example.stdout }).on('line', line => lines.push(line));
  example.stderr.on('data', text => {
    errors += text;
  });
  const awaitLines = (count: number) =>
    until(`order ${count}`, () => errors !== '' || lines.length >= count, 60_000);

  await awaitLines(2);
  await cluster.kill(leader);
  await awaitLines(lines.length + 3);
  example.kill('SIGINT');

  t.deepEqual([await closed, errors], [[0, null], '']);
  t.deepEqual(
    lines,
    lines.map((_, index) => `order ${index + 1} shipped after charge and pack`),
  );
});
