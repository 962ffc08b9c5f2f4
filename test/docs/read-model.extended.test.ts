import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { missingPostgres, startPostgres } from '../fixtures/postgres.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { startProgram } from '../fixtures/programs.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { openClient } from '../sdk/client/conformance.ts';
import { readCodeBlocks } from './pages.ts';

const readBlock = (heading: string) => readCodeBlocks('docs/guides/read-model.md', heading)[0];
const waitMs = 90_000;
const isRunning = ({ child }: ReturnType<typeof startProgram>): boolean =>
  child.exitCode === null && child.signalCode === null;

testUnless(missingPostgres())(
  "the guide's read model stays exact through kills, pauses, stops, a rebuild and both restores",
  async t => {
    const cluster = await TestCluster.start(t);
    const cli = createCliRunner(() => cluster);
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    const { log } = client;
    const { pool, variables } = await startPostgres(t);
    const env = { ...process.env, ...variables };
    await pool.query(readBlock('Create the tables'));

    // Only the time until a standby takes over differs from the guide.
    const code = readBlock('Run the consumer')
      .replace('http://127.0.0.1:8000', cluster.url)
      .replace('loadPosition, handler', 'ttlMs: 2000, $&');
    const start = () =>
      startProgram(t, [process.execPath, '--input-type=module', '--eval', code], { env });
    const programs = [start(), start()];
    const findActive = () =>
      until(
        'the active process',
        async () => {
          const [consumer] = await log.consumers();
          const program = programs.findLast(({ child }) =>
            consumer?.holder?.includes(`/${child.pid}#`),
          );
          return program !== undefined && isRunning(program) && program;
        },
        waitMs,
      );

    let appendCount = 0;
    /** Each call adds several batches of the consumer, between entries of another stream. */
    const append = () =>
      Promise.all(
        ['accounts/a', 'logs', 'accounts/b', 'accounts/c'].map(stream =>
          log.append(
            Array.from({ length: 150 }, () => ({ amount: ++appendCount })),
            { stream },
          ),
        ),
      );
    const readNext = async () =>
      Number((await pool.query('SELECT next FROM positions')).rows[0].next);
    /** Adds a backlog, and returns the active process once it is in the middle of it. */
    async function interrupt() {
      const [active, next] = [await findActive(), await readNext()];
      await Promise.all([append(), append()]);
      await until('a batch', async () => (await readNext()) > next, waitMs);
      return active;
    }
    async function checkTotals(step: string): Promise<void> {
      const expected: Record<string, number> = {};
      for await (const { stream = '', data } of log.scan<{ amount: number }>({
        prefix: 'accounts/',
      }))
        expected[stream] = (expected[stream] ?? 0) + data.amount;
      let actual = {};
      const isExact = async () => {
        const { rows } = await pool.query('SELECT * FROM balances');
        actual = Object.fromEntries(rows.map(({ account, total }) => [account, Number(total)]));
        return isDeepStrictEqual(actual, expected) && (await log.consumers())[0]?.lag === 0;
      };
      const isDone = await until(step, isExact, waitMs).catch(() => false);
      t.deepEqual({ actual, isDone }, { actual: expected, isDone: true }, step);
    }

    for (let round = 0; round < 2; round += 1) {
      await (await interrupt()).stop('SIGKILL');
      programs.push(start());
      await checkTotals('a kill');

      const paused = await interrupt();
      paused.child.kill('SIGSTOP');
      await checkTotals('a pause');
      paused.child.kill('SIGCONT');
      await append();
      await checkTotals('the end of a pause');

      const stopped = await interrupt();
      await stopped.stop('SIGTERM');
      t.is(stopped.child.exitCode, 0, stopped.output());
      programs.push(start());
      await checkTotals('a graceful stop');
    }

    await interrupt();
    await pool.query(readBlock('Rebuild'));
    await checkTotals('a rebuild while the consumer is busy');

    const dump = execFileSync('pg_dump', ['--clean'], { env });
    await append();
    await checkTotals('the time after the dump');
    const psqlFlags = ['--single-transaction', '--set', 'ON_ERROR_STOP=1'];
    execFileSync('psql', psqlFlags, { env, input: dump });
    await checkTotals('a restore of the database while the consumer is idle');

    async function restoreCluster(name: string, writeMore: () => Promise<unknown>): Promise<void> {
      const file = join(cluster.folder, name);
      t.like(await cli.run('backup', file), { code: 0 });
      await writeMore();
      await cluster.kill(...cluster.ids);
      for (const id of cluster.ids) cluster.wipe(id);
      t.like(await cli.run('restore', file), { code: 0 });
      for (const id of cluster.ids) cluster.startServer(id);
      await cluster.leader();
      await Promise.all([append(), append()]);
    }
    await restoreCluster('first.backup', () => log.append([{}], { stream: 'logs' }));
    await checkTotals('a restore of the cluster that takes back no entry of the consumer');

    const running = programs.filter(isRunning);
    const lastShared = (await log.read({ limit: 1 })).last;
    let next = 0;
    await restoreCluster('second.backup', async () => {
      await append();
      await checkTotals('the time after the backup');
      next = await readNext();
    });
    await Promise.all(programs.map(({ exited }) => exited));
    t.is(running.length, 2);
    for (const { output } of running) {
      t.regex(output(), /code: 'restored'/);
      t.regex(output(), new RegExp(`lastShared: ${lastShared}\\b`));
    }
    t.is(await readNext(), next);
    t.regex((await log.consumers())[0]?.error ?? '', /the cluster was restored/);
    await pool.query(readBlock('Rebuild'));
    programs.push(start(), start());
    await checkTotals('a rebuild after a restore of the cluster');
    t.is((await log.consumers())[0]?.error, undefined);
  },
);
