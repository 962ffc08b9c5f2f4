import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { listArchive } from '../../fixtures/archive-files.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import {
  awaitCondition,
  awaitGreen,
  call,
  restoreInto,
  takeSnapshots,
} from '../../fixtures/cluster-operations.ts';
import {
  appendOrders,
  awaitOrders,
  createOrders,
  readOrders,
  readPrefix,
} from '../../fixtures/orders-and-logs.ts';
import { type ClusterOptions, TestCluster } from '../../fixtures/test-cluster.ts';

/* Backups beside damaged archives, and the repair of a running cluster from a backup. */

const run = (cluster: TestCluster, command: string, ...args: string[]) =>
  runCli([...command.split(' '), ...args, '--config', 'client.json'], { cwd: cluster.folder });

async function succeed(
  t: ExecutionContext,
  cluster: TestCluster,
  command: string,
  ...args: string[]
) {
  const result = await run(cluster, command, ...args);
  t.is(result.code, 0, result.stderr);
  return result;
}

/** Adds an archive file with 100 orders to every server. */
async function archiveOrders(cluster: TestCluster, first: number): Promise<void> {
  await appendOrders(cluster, 100, first);
  await takeSnapshots(cluster);
}

async function start(t: ExecutionContext, fileCount: number, options?: ClusterOptions) {
  const cluster = await TestCluster.start(t, options);
  await awaitGreen(cluster);
  for (let file = 0; file < fileCount; file += 1) await archiveOrders(cluster, 100 * file);
  return cluster;
}

/** Deletes the archive files at these offsets on every server. */
async function loseFiles(cluster: TestCluster, ...offsets: number[]): Promise<void> {
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) {
    for (const [at, { path }] of listArchive(cluster.directoryOf(id)).entries())
      if (offsets.includes(at)) rmSync(path);
    cluster.startServer(id);
  }
  for (const id of cluster.ids) await awaitCondition(cluster, 'corruptFiles', id);
  await cluster.leader();
}

async function expectRepaired(t: ExecutionContext, cluster: TestCluster, count: number) {
  for (const id of cluster.ids)
    t.deepEqual(await awaitOrders(cluster, id, count), createOrders(count));
  await awaitGreen(cluster);
}

test.serial(
  'a file and a base are complete although every server has damage in other entries',
  async t => {
    const cluster = await start(t, 0);
    const lines = Array.from({ length: 120 }, () => ({
      text: randomBytes(16_384).toString('hex'),
    }));
    for (const line of lines) await call(cluster, 'POST', '/put_all?stream=logs/a', [line]);
    await takeSnapshots(cluster);
    // The servers keep running, so that the backup is the first to find the damage.
    for (const [turn, id] of cluster.ids.entries()) {
      const [{ path = '' } = {}] = listArchive(cluster.directoryOf(id));
      const bytes = readFileSync(path);
      for (let line = turn; line < lines.length; line += 3) {
        const offset = Math.floor((bytes.length * (line + 0.5)) / lines.length);
        bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
      }
      writeFileSync(path, bytes);
    }
    await Promise.all(['all.backup', 'target/'].map(name => succeed(t, cluster, 'backup', name)));
    for (const name of ['all.backup', 'target/']) {
      const copy = await TestCluster.create(t, { count: 1 });
      await restoreInto(copy, join(cluster.folder, name));
      t.deepEqual(
        (await readPrefix(copy, 'logs/')).map(({ data }) => data),
        lines,
      );
    }
  },
);

test.serial(
  'a backup marks the entries that no server has only on request, and a repair fills them',
  async t => {
    const cluster = await start(t, 3);
    await succeed(t, cluster, 'backup', 'early.backup');
    for (const first of [300, 400]) await archiveOrders(cluster, first);
    await succeed(t, cluster, 'backup', 'full.backup');
    await loseFiles(cluster, 0, 2, 4);
    const ranges = 'journal entries 1 to 100, 201 to 300, 401 to 500';

    const refused = await run(cluster, 'backup', 'refused.backup');
    t.is(refused.code, 1);
    t.regex(
      refused.stderr,
      new RegExp(`${ranges}; no backup.*journal repair.*--allow-journal-loss`),
    );
    t.false(existsSync(join(cluster.folder, 'refused.backup')));
    t.like((await cluster.get('/v1/backup')).body, { code: 'unreadable' });
    const flags = ['--allow-journal-loss', '--json', '--url', cluster.url];
    const partial = await runCli(['backup', 'partial.backup', ...flags], { cwd: cluster.folder });
    t.regex(partial.stderr, new RegExp(`warning: the backup lacks ${ranges}`));
    const missing = [1, 201, 401].map(seq => ({ first_seq: seq, last_seq: seq + 99 }));
    t.like(JSON.parse(partial.stdout), { entries: 200, missing_entries: missing });

    const copy = await TestCluster.create(t, { count: 1 });
    await restoreInto(copy, join(cluster.folder, 'partial.backup'));
    await awaitCondition(copy, 'corruptFiles', 'n0');
    for (const { first_seq: seq } of missing)
      t.like((await copy.get(`/v1/entries?from=${seq}&limit=1`)).body, { code: 'unreadable' });
    t.like((await copy.get('/v1/entries?from=101&limit=1')).body, {
      entries: [{ data: { order: 100 } }],
    });
    await succeed(t, copy, 'journal repair --from', join(cluster.folder, 'full.backup'));
    await expectRepaired(t, copy, 500);

    const dryRun = await succeed(t, cluster, 'journal repair --from full.backup --dry-run');
    t.is(dryRun.stdout, `would fill ${ranges}\n`);
    const early = await run(cluster, 'journal repair --from early.backup --json');
    t.is(early.code, 1);
    t.like(JSON.parse(early.stdout), { filled: missing.slice(0, 2), missing: missing.slice(2) });
    t.is(
      (await succeed(t, cluster, 'journal repair --from full.backup')).stdout,
      'filled journal entries 401 to 500\n',
    );
    await expectRepaired(t, cluster, 500);
    t.regex(
      (await succeed(t, cluster, 'journal repair --from full.backup')).stdout,
      /^no journal entry/,
    );
  },
);

test.serial(
  'a continuous backup goes on beside missing entries, and supplies them to an admin',
  async t => {
    const cluster = await start(t, 2, { security: 'require', count: 2 });
    const admin = ['--token-file', cluster.security.tokenFile];
    await succeed(t, cluster, 'backup target/', ...admin);
    // These reach the target only in its log.
    await appendOrders(cluster, 100, 200);
    await succeed(t, cluster, 'backup target/', ...admin);
    await takeSnapshots(cluster);
    await loseFiles(cluster, 1, 2);
    await appendOrders(cluster, 100, 300);
    await succeed(t, cluster, 'backup target/', ...admin);
    const { stderr } = await succeed(t, cluster, 'backup new/', ...admin);
    t.regex(stderr, /warning: the base lacks journal entries 101 to 300/);

    await call(cluster, 'PUT', '/v1/auth/roles/backup', { grants: ['cluster:backup'] });
    await call(cluster, 'POST', '/v1/auth/users', { name: 'backup', roles: ['backup'] });
    await succeed(t, cluster, 'token create backup --out backup.token', ...admin);
    const denied = await run(cluster, 'journal repair --from target/ --token-file backup.token');
    t.regex(denied.stderr, /cluster:admin/);
    const { stdout } = await succeed(t, cluster, 'journal repair --from target/', ...admin);
    t.is(stdout, 'filled journal entries 101 to 300\n');
    await expectRepaired(t, cluster, 400);
    t.regex((await succeed(t, cluster, 'audit', ...admin)).stdout, /REQUEST JOURNAL REPAIR/);
    await succeed(t, cluster, 'backup new/', ...admin);
    await succeed(t, cluster, 'restore new/ --dry-run');
  },
);

test.serial(
  "a repair refuses another cluster's backup, and a declared loss ends the need for one",
  async t => {
    const [cluster, other] = [await start(t, 3, { count: 1 }), await start(t, 3, { count: 1 })];
    await succeed(t, other, 'backup other.backup');
    await loseFiles(cluster, 1);
    const { code, stdout, stderr } = await run(
      cluster,
      'journal repair --from',
      join(other.folder, 'other.backup'),
    );
    t.deepEqual([code, stdout], [1, 'still missing: journal entries 101 to 200\n']);
    t.regex(stderr, /may be of another cluster or history/);
    await t.throwsAsync(readOrders(cluster), { message: /"unreadable"/ });

    await succeed(t, cluster, 'journal declare-lost 101 200 --yes');
    t.like(JSON.parse((await succeed(t, cluster, 'backup all.backup --json')).stdout), {
      entries: 200,
    });
  },
);

test.serial(
  'a repair supplies entries that are larger than a request, and the holes of a trim',
  async t => {
    const cluster = await start(t, 0, { count: 1 });
    const lines = [1, 2, 3].map(() => ({ text: randomBytes(2_500_000).toString('hex') }));
    for (const line of lines) {
      await call(cluster, 'POST', '/put_all?stream=logs/a', [line]);
      await call(cluster, 'POST', '/put_all?stream=logs/b', [{}]);
    }
    await succeed(t, cluster, 'trim --stream logs/b');
    await takeSnapshots(cluster);
    await succeed(t, cluster, 'backup all.backup');
    await loseFiles(cluster, ...listArchive(cluster.directoryOf('n0')).keys());
    t.is(
      (await succeed(t, cluster, 'journal repair --from all.backup')).stdout,
      'filled journal entries 1 to 6\n',
    );
    t.deepEqual(
      (await readPrefix(cluster, 'logs/a')).map(({ data }) => data),
      lines,
    );
    await awaitGreen(cluster);
  },
);
