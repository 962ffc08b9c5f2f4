import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { FolderStore } from '../../../src/backup/stores/folder-store.ts';
import { S3Store } from '../../../src/backup/stores/s3-store.ts';
import type { ObjectStore } from '../../../src/backup/stores/store.ts';
import { releases } from '../../compatibility/release-table.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { Seaweed } from '../../fixtures/seaweed.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const current = 'dist/main.js';
const trim = { stream: 'customers/17' };

type Scenario = {
  /** The program that creates the target, and that uses it again after the purge. */
  readonly program: string;
  readonly s3?: { readonly store: ObjectStore; readonly env: object };
};

/** Erases the first entry of a journal object, and waits until the target forgets it. */
async function checkPurge(t: ExecutionContext, { program, s3 }: Scenario): Promise<void> {
  const cluster = await TestCluster.start(t, { count: 1 });
  const store = s3?.store ?? new FolderStore(join(cluster.folder, 'target'));
  const run = (main: string, command: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [main, command, store.name, ...args], {
      env: { ...process.env, ...s3?.env },
    });
  const backUp = (main: string, ...args: string[]) =>
    run(main, 'backup', '--url', cluster.url, ...args);
  const restore = async (main: string, name: string): Promise<string> => {
    await run(main, 'restore', '--dry-run');
    await run(main, 'restore', '--out', join(cluster.folder, name));
    return readFileSync(join(cluster.folder, name), 'latin1');
  };
  const countCopies = async (): Promise<number> => {
    const objects = await Promise.all((await store.list('')).map(({ key }) => store.get(key)));
    return objects.filter(bytes => bytes && gunzipSync(bytes).includes('erased@')).length;
  };
  await cluster.put([{ email: 'erased@example.com' }], {}, '/put_all?stream=customers/17');
  await cluster.put([{ order: 1 }], {}, '/put_all?stream=orders/1');
  await backUp(program);
  t.like(await cluster.send('POST', '/v1/entries/trim', JSON.stringify(trim)), { status: 200 });
  await cluster.put([{ order: 2 }], {}, '/put_all?stream=orders/2');
  // The next run compares this base with a log whose files begin before the server's snapshot.
  await backUp(current, '--keep', '1h');
  t.is(await countCopies(), 1);
  await until(
    'the purge',
    async () => {
      await backUp(current, '--keep', '1s');
      return (await countCopies()) === 0;
    },
    90_000,
  );

  await cluster.put([{ order: 3 }], {}, '/put_all?stream=orders/3');
  await backUp(program, '--keep', '1s');
  for (const [name, main] of Object.entries({ program, current })) {
    const entries = (await restore(main, name)).match(/{"(order|email)":.*?}/g);
    t.deepEqual([...(entries ?? [])], ['{"order":1}', '{"order":2}', '{"order":3}']);
  }
}

test.serial('a trimmed stream leaves a folder after --keep', t =>
  checkPurge(t, { program: current }),
);

testUnless(missingProgram('weed'))('a trimmed stream leaves S3 after --keep', async t => {
  const { env } = await Seaweed.create(t);
  await checkPurge(t, {
    program: current,
    s3: { store: new S3Store('s3://bucket/target/', env), env },
  });
});

testUnless(missingRelease('0.10.0'))(
  'a target of 0.10.0 is purged at a held level, and that release then continues and restores it',
  async t => {
    process.env['GOSSIP_RAFT_FEATURE_LEVEL'] = String(releases['0.10.0'].featureLevel);
    t.teardown(() => delete process.env['GOSSIP_RAFT_FEATURE_LEVEL']);
    await checkPurge(t, { program: buildRelease('0.10.0').main });
  },
);
