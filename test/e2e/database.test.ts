import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests reading the SQLite mirror `raft.db` while the server writes it. */

const databasePath = (cluster: TestCluster, id: string): string =>
  join(cluster.folder, 'data', id, 'raft.db');

/** Opens the database read-only, runs one query and closes it. */
function query(cluster: TestCluster, id: string, sql: string): readonly unknown[] {
  const database = new DatabaseSync(databasePath(cluster, id), {
    readOnly: true,
    returnArrays: true,
  });
  try {
    return database.prepare(sql).all();
  } finally {
    database.close();
  }
}

const addJobs = async (cluster: TestCluster, count: number): Promise<void> => {
  const jobs = Array.from({ length: count }, (_, number) => ({
    queue: 'mail',
    payload: { number },
  }));
  const response = await cluster.send('POST', '/v1/jobs', JSON.stringify(jobs), {
    'x-deadline-ms': '60000',
  });
  if (response.status !== 201) throw new Error(response.body);
};

test('the SQLite copy of the state (raft.db) is readable during writes, eventually has all jobs and is intact after kill -9', async t => {
  const cluster = await TestCluster.start(t, { hasDatabase: true });
  let isStopped = false;
  const writeLoop = (async () => {
    let count = 0;
    for (; !isStopped; count += 500) await addJobs(cluster, 500);
    return count;
  })();
  const jobCounts: number[] = [];
  const countJobsSql = 'SELECT count(*) FROM jobs';
  await until('the first jobs', () => {
    try {
      return Number(query(cluster, 'n0', countJobsSql)) > 0;
    } catch {
      // The server may not have created the tables yet.
      return false;
    }
  });
  for (let read = 0; read < 200; read += 1) {
    const [[jobs, applied]] = query(
      cluster,
      'n0',
      'SELECT (SELECT count(*) FROM jobs), applied_index FROM raft_meta',
    ) as [[number, number]];
    t.true(applied > 0);
    jobCounts.push(jobs);
    await new Promise(resolve => setTimeout(resolve, 20));
  }
  t.deepEqual(
    jobCounts,
    jobCounts.toSorted((a, b) => a - b),
  );
  isStopped = true;
  const count = await writeLoop;
  for (const id of cluster.ids) {
    const readyCountSql = `SELECT ready FROM queues WHERE name = 'mail'`;
    await until(
      `all jobs in the database of ${id}`,
      () => String(query(cluster, id, readyCountSql)) === String(count),
    );
    t.is(String(query(cluster, id, countJobsSql)), String(count));
  }
  t.regex(
    String(query(cluster, 'n1', 'SELECT text FROM raft_log ORDER BY "index" LIMIT 1')),
    /NO-OP/,
  );
  await cluster.kill('n0');
  t.is(String(query(cluster, 'n0', 'PRAGMA integrity_check')), 'ok');
});

test('a server rebuilds its SQLite copy of the state (raft.db) at startup when the file is corrupt', async t => {
  const cluster = await TestCluster.start(t, { count: 1, hasDatabase: true });
  await addJobs(cluster, 2500);
  await cluster.kill('n0');
  // A power failure can leave this.
  writeFileSync(databasePath(cluster, 'n0'), Buffer.alloc(8192));
  cluster.startServer('n0');
  const sql = 'SELECT count(*), min(payload), max(state) FROM jobs';
  await until('the jobs table to be rebuilt', () => {
    try {
      return String(query(cluster, 'n0', sql)) === '2500,{"number":0},ready';
    } catch {
      return false;
    }
  });
  t.pass();
});
