import test from 'ava';
import { hashScheme } from '../../../src/host/integrity/hash-state.ts';
import { StateBuilder } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { readBackup } from '../../../src/storage/snapshot/backup-file.ts';
import { computeHash, hashCases } from './hash-cases.ts';
import { verifierCases } from './verifier-cases.ts';

for (const { title, run } of [...hashCases, ...verifierCases])
  test(title, t => t.notThrowsAsync(async () => run()));

test('the hash of a stored state does not change within a hash scheme', async t => {
  const builder = new StateBuilder();
  const path = 'test/compatibility/releases/0.4.0/cluster.backup';
  for await (const item of readBackup(nodeFileSystem, path))
    if (item.type === 'record') builder.add(item.bytes);
  t.deepEqual(
    { hashScheme, hash: computeHash(builder.finish()) },
    { hashScheme: 1, hash: 'd8c4ab32b11f3a88' },
    'servers of two versions would report a divergence: raise hashScheme',
  );
});
