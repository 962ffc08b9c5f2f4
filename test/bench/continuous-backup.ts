/*
 * `npm run bench -- backup [GIGABYTES]` measures a continuous backup to SeaweedFS: its CPU time beside
 * that of three servers, and its memory and uploads for a large journal. With the argument `gaps`,
 * it counts the gaps under saturating writes, while the servers keep deleting their log.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { formatBytes } from '../../src/common/format-bytes.ts';
import { mebibyte } from '../../src/common/types.ts';
import { connect } from '../../src/sdk/client.ts';
import { startBackup } from '../fixtures/backup-process.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { append, txn } from '../fixtures/commands.ts';
import { Seaweed } from '../fixtures/seaweed.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { readCpuTimeUs } from './queue-targets.ts';

const journalBytes = Number(process.argv[3] ?? 2) * 1e9;
const [turns, turnMs, writerCount] = [3, 10_000, 32];
const [trimsPerRun, trimPauseMs] = [6, 3000];
const scope = new TeardownScope();
const printRow = (...cells: string[]) => process.stdout.write(`| ${cells.join(' | ')} |\n`);

const createEvent = () => ({
  id: randomUUID(),
  type: 'order.paid',
  at: Date.now(),
  customer: `customer-${Math.floor(Math.random() * 1e6)}@example.com`,
  amount: Math.floor(Math.random() * 1e5),
  note: 'Paid by card; ship to the billing address.',
});

async function measureCpu({ env }: Seaweed): Promise<void> {
  const cluster = await TestCluster.start(scope, { timing: 'wan' });
  const servers = cluster.ids.map(id => cluster.process(id));
  const groups = [servers, [cluster.process('client')]];
  const runTurn = async (title: string, measured: typeof groups): Promise<void> => {
    const [before, endMs] = [measured.map(readCpuTimeUs), performance.now() + turnMs];
    let count = 0;
    const write = async () => {
      while (performance.now() < endMs)
        if ((await cluster.put([createEvent()])).status === 200) count += 1;
    };
    await Promise.all(Array.from({ length: writerCount }, write));
    const times = measured.map(
      (group, index) => (readCpuTimeUs(group) - (before[index] ?? 0)) / count,
    );
    const share = `${((100 * (times[2] ?? 0)) / (times[0] ?? 1)).toFixed(1)}%`;
    printRow(title, `${count}`, ...times.map(us => us.toFixed(1)), share);
  };
  printRow('Turn', 'Writes', 'Servers, µs per write', 'Gateway', 'Backup', 'Backup / servers');
  const backup = startBackup(['s3://bucket/cpu/', '--follow', '--url', cluster.url], env);
  scope.teardown(async () => void (await backup.stop('SIGKILL')));
  await backup.waitFor(/following/);
  groups.push([backup.child]);
  await runTurn('Warm-up', groups);
  for (let turn = 0; turn < turns; turn += 1) {
    await runTurn('Following', groups);
    backup.child.kill('SIGSTOP');
    await runTurn('Backup paused', groups);
    backup.child.kill('SIGCONT');
    await wait(2000);
  }
  await backup.stop();
  await cluster.kill(...cluster.ids, 'client');
}

async function measureJournal({ env }: Seaweed): Promise<void> {
  const target = 's3://bucket/journal/';
  const cluster = await TestCluster.start(scope, { count: 1, timing: 'default' });
  const client = connect({ config: join(cluster.folder, 'client.json') });
  scope.teardown(async () => client.close());
  // A batch is much larger than gzip's window, so repeating it does not improve the compression.
  const json = JSON.stringify(Array.from({ length: 2000 }, createEvent));
  let entryCount = 0;
  const appendAndBackUp = async (title: string, sizeBytes: number): Promise<void> => {
    for (let written = 0; written < sizeBytes; written += json.length, entryCount += 2000)
      await client.transact(txn(append(randomUUID(), 2000, json)), { timeoutMs: 60_000 });
    const startMs = performance.now();
    const backup = startBackup([target, '--json', '--url', cluster.url], env);
    let peakBytes = 0;
    while (backup.child.exitCode === null) {
      const status = readFileSync(`/proc/${backup.child.pid}/status`, 'utf8');
      peakBytes = Math.max(peakBytes, 1024 * Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0));
      await wait(20);
    }
    assert.equal(await backup.exitCode, 0, backup.output());
    const uploadedBytes = Number(/"size_bytes":(\d+)/.exec(backup.output())?.[1]);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    printRow(title, ...[sizeBytes, uploadedBytes, peakBytes].map(formatBytes), seconds);
  };
  printRow('Run', 'Appended', 'Uploaded', 'Peak memory', 'Seconds');
  await appendAndBackUp('First', journalBytes);
  await appendAndBackUp('Unchanged', 0);
  await appendAndBackUp('From the log', journalBytes / 100);
  await appendAndBackUp('After compaction', journalBytes / 10);
  await cluster.kill('n0');
  cluster.wipe('n0');
  const startMs = performance.now();
  const { stdout, stderr } = await runCli(['restore', target, '--config', 'client.json'], {
    env,
    cwd: cluster.folder,
  });
  assert.ok(stdout.includes(` ${entryCount} entries`), stdout + stderr);
  printRow('Restore', '', '', '', ((performance.now() - startMs) / 1000).toFixed(1));
}

async function measureGaps({ env }: Seaweed, batchSize: number): Promise<void> {
  const target = `s3://bucket/gaps-${batchSize}/`;
  const cluster = await TestCluster.start(scope, {
    timing: 'wan',
    retention: { entriesMaxBytes: 32 * mebibyte },
  });
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await runCli([...args, '--config', 'client.json'], {
      env,
      cwd: cluster.folder,
    });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  const backup = startBackup([target, '--follow', '--url', cluster.url], env);
  scope.teardown(async () => void (await backup.stop('SIGKILL')));
  await backup.waitFor(/following/);
  const batch = Array.from({ length: batchSize }, createEvent);
  const startMs = performance.now();
  let [entryCount, trimCount] = [0, 0];
  const write = async () => {
    while (trimCount < trimsPerRun)
      if ((await cluster.put(batch)).status === 200) entryCount += batchSize;
  };
  const trim = async () => {
    for (; trimCount < trimsPerRun; trimCount += 1) {
      await wait(trimPauseMs);
      await run('trim', '--before', `${entryCount + 1}`);
      // Trims alone delete the log only once a minute.
      await run('snapshot');
    }
  };
  await Promise.all([trim(), ...Array.from({ length: writerCount }, write)]);
  const rate = Math.round((1000 * entryCount) / (performance.now() - startMs));
  assert.equal(await backup.stop(), 0, backup.output());
  await cluster.kill(...cluster.ids, 'client');
  const { ranges } = JSON.parse(await run('restore', target, '--dry-run', '--json'));
  printRow(...[batchSize, rate, trimCount, ranges.length - 1].map(String));
  if (ranges.length > 1) process.stderr.write(backup.output());
}

try {
  const seaweed = await Seaweed.create(scope);
  if (process.argv[3] === 'gaps') {
    printRow('Entries per request', 'Entries per second', 'Trims', 'Gaps');
    for (const batchSize of [1, 1000]) await measureGaps(seaweed, batchSize);
  } else await measureCpu(seaweed);
  if (journalBytes > 0) await measureJournal(seaweed);
} finally {
  await scope.end();
}
