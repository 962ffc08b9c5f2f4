import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { FolderStore } from '../../../src/backup/stores/folder-store.ts';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { BackedUpLog } from '../../backup/harness.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { awaitCondition, awaitGreen } from '../../fixtures/cluster-operations.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';

/* What the readers of a stream see after `restore TARGET --allow-journal-loss`. */

async function createCluster(t: ExecutionContext, start: 'start' | 'create') {
  const cluster = await TestCluster[start](t, { count: 1 });
  const { run } = createCliRunner(() => cluster);
  const target = join(cluster.folder, 'target/');
  const succeed = async (...args: Parameters<typeof run>): Promise<string> => {
    const { code, text } = await run(...args);
    t.is(code, 0, text);
    return text;
  };
  /** Restores the target, starts the server, and returns the output of the command. */
  const restore = async (): Promise<string> => {
    const text = await succeed('restore', target, '--allow-journal-loss', '--json');
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    return text;
  };
  /** Returns the numbers of a stream's entries, or the error code of a checked read. */
  const read = async (stream: string): Promise<string> => {
    const { body } = await cluster.get(`/v1/entries?stream=${stream}&after=0`);
    const { code, entries } = body as { code?: string; entries: { seq: number }[] };
    return code ?? entries.map(({ seq }) => seq).join();
  };
  return { cluster, target, succeed, restore, read };
}

/** Restores a target without one of its three journal objects, each of which has two entries. */
async function restoreWithout(t: ExecutionContext, offset: number, lose: (path: string) => void) {
  const trial = await createCluster(t, 'start');
  const { cluster, target, succeed } = trial;
  for (const n of [0, 1, 2]) {
    for (const stream of ['all', `only${n}`])
      await cluster.put([{ n }], {}, `/put_all?stream=${stream}`);
    await succeed('snapshot');
    await succeed('backup', target);
  }
  await succeed('backup', join(cluster.folder, 'all.backup'));
  const names = readdirSync(target, { recursive: true, encoding: 'utf8' }).sort();
  lose(target + names.filter(name => name.includes('journal-'))[offset]);
  await cluster.kill('n0', 'client');
  cluster.wipe('n0');
  return { ...trial, output: await trial.restore() };
}

for (const [offset, place] of ['oldest', 'middle', 'newest'].entries()) {
  test.serial(
    `a stream is unreadable without the ${place} object, until a repair fills it`,
    async t => {
      const { cluster, succeed, read, output } = await restoreWithout(t, offset, rmSync);
      t.deepEqual([await read('all'), await read(`only${offset}`)], ['unreadable', 'unreadable']);
      const [first, last] = [2 * offset + 1, 2 * offset + 2];
      t.true(output.includes(`"lost_entries":[{"first_seq":${first},"last_seq":${last}}]`), output);
      t.regex(output, new RegExp(`entries ${first} to ${last}.*journal repair.*declare-lost`));
      await awaitCondition(cluster, 'corruptFiles', 'n0');
      await succeed('journal', 'repair', '--from', join(cluster.folder, 'all.backup'));
      t.deepEqual([await read('all'), await read(`only${offset}`)], ['1,3,5', `${last}`]);
      await awaitGreen(cluster);
    },
  );
}

test.serial(
  'only the streams that may need a damaged object fail once it is declared lost',
  async t => {
    const damage = (path: string): void => writeFileSync(path, 'damaged');
    const { cluster, succeed, read } = await restoreWithout(t, 0, damage);
    await succeed('journal', 'declare-lost', '1', '2', '--yes');
    t.deepEqual(await Promise.all(['all', 'only0', 'only1'].map(read)), [
      'forgotten',
      'forgotten',
      '4',
    ]);
    await awaitGreen(cluster);
  },
);

for (const level of [featureLevels.streamTrims - 1, featureLevels.committedJournalStart - 1]) {
  test.serial(`the oldest entries stay missing after a restore from level ${level}`, async t => {
    const { cluster, target, restore, read } = await createCluster(t, 'create');
    const log = new BackedUpLog(undefined, 'a', level).write(1, 'only0').write(3, 'all');
    await log.backUp();
    await log.write(1, 'all').compact().backUp();
    const store = new FolderStore(target);
    for (const [key, bytes] of log.store.objects)
      if (key !== log.store.listKeys('journal')[0]) await store.put(key, bytes);
    await restore();
    await awaitCondition(cluster, 'corruptFiles', 'n0');
    t.deepEqual([await read('all'), await read('only0')], ['unreadable', 'unreadable']);
  });
}

for (const level of [featureLevels.streamTrims - 1, featureLevels.committedJournalStart - 1]) {
  test.serial(
    `the entries that level ${level} has dropped are expired after a restore`,
    async t => {
      const { cluster, target, restore, read } = await createCluster(t, 'create');
      const log = new BackedUpLog(undefined, 'a', level).write(2, 'old').write(2, 'new');
      log.archiveFirstSeq = 5;
      await log.backUp();
      const store = new FolderStore(target);
      for (const [key, bytes] of log.store.objects) await store.put(key, bytes);
      await restore();
      await awaitGreen(cluster);
      t.deepEqual([await read('old'), await read('new')], ['', '5,6,7,8']);
      t.like((await cluster.get('/v1/entries?from=1')).body, { code: 'forgotten' });
    },
  );
}
