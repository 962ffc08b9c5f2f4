import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import pLimit from 'p-limit';
import { FolderStore } from '../../../src/backup/stores/folder-store.ts';
import { S3Store } from '../../../src/backup/stores/s3-store.ts';
import type { ObjectStore } from '../../../src/backup/stores/store.ts';
import { MemoryStore } from '../../backup/harness.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { Seaweed } from '../../fixtures/seaweed.ts';

// AWS's credential provider reads the environment of the process.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const byText = (a: string, b: string): number => a.localeCompare(b);

async function checkConformance(t: ExecutionContext, store: ObjectStore): Promise<void> {
  t.deepEqual(await store.list(''), []);
  t.is(await store.get('a/1'), undefined);
  await store.remove('a/1');
  // S3 lists 1,000 keys per page.
  const keys = Array.from({ length: 1005 }, (_, number) => `ab/${number}`);
  await pLimit(8).map(['a/1', 'a/1', ...keys], key => store.put(key, Buffer.from(key)));
  t.deepEqual(await store.list('a/'), [{ key: 'a/1', sizeBytes: 3 }]);
  t.is((await store.list('ab/99')).length, 11);
  t.deepEqual(await store.get('a/1'), Buffer.from('a/1'));
  await store.remove('a/1');
  t.deepEqual((await store.list('')).map(({ key }) => key).sort(byText), keys.sort(byText));
}

test('the memory store of the unit tests stores, lists and removes objects', t =>
  checkConformance(t, new MemoryStore()));

test('a folder stores, lists and removes objects', t => {
  const folder = mkdtempSync(join(tmpdir(), 'folder-store-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return checkConformance(t, new FolderStore(join(folder, 'new/target/')));
});

testUnless(missingProgram('weed'))(
  'S3 stores, lists and removes objects, and names a wrong setting',
  async t => {
    const { env } = await Seaweed.create(t);
    await checkConformance(t, new S3Store("s3://bucket/für a+b & (c's) 100%/x", env));
    const failures = [
      ['s3://bucket/', { AWS_SECRET_ACCESS_KEY: 'wrong' }, /SignatureDoesNotMatch/],
      ['s3://bucket/', { AWS_ACCESS_KEY_ID: '' }, /needs credentials/],
      [
        's3://bucket/',
        { AWS_ENDPOINT_URL_S3: new URL(env.AWS_ENDPOINT_URL).host },
        /expected a URL/,
      ],
      ['s3://absent/', {}, /NoSuchBucket/],
      ['s3://bucket/../x/', {}, /expected s3:/],
    ] as const;
    for (const [target, variables, message] of failures)
      await t.throwsAsync(async () => new S3Store(target, { ...env, ...variables }).list(''), {
        message,
      });
  },
);
