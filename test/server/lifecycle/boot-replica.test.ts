import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { restoreDirectory } from '../../../src/cli/backup/create-data-directory.ts';
import type { LogIndex, Term } from '../../../src/common/types.ts';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { bootReplica } from '../../../src/server/lifecycle/boot-replica.ts';
import { loadState } from '../../../src/server/snapshot/load-state.ts';
import { openServerStorage } from '../../../src/storage/server-storage.ts';

test('servers restored from different backups cannot bootstrap a cluster together', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-origin-'));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  const file = join(root, 'cluster.json');
  writeFileSync(file, JSON.stringify({ nodes: { n0: { host: 'localhost', port: 50_051 } } }));
  const configuration = loadConfiguration(file);
  const state = createReplicatedState();
  state.appliedIndex = 7;

  const restoreAndHash = async (name: string, origin: string): Promise<string> => {
    const dataDirectory = join(root, name);
    const owner = { clusterName: configuration.clusterName, nodeId: 'n0' };
    await restoreDirectory(dataDirectory, owner, {
      position: { term: 1 as Term, index: 7 as LogIndex },
      state,
      batches: async function* () {},
      origin,
    });
    const storage = await openServerStorage({
      dataDirectory,
      ...owner,
      tailMaxBytes: 1000,
      reserveBytes: 1,
      segmentMaxBytes: 100_000,
      listener: { persisted: () => undefined, failed: () => undefined },
      load: directory => loadState(directory, text => t.fail(text)),
    });
    t.is(storage.loaded.position.index, 2e12 as LogIndex);
    const { identity } = bootReplica({ configuration, nodeId: 'n0', settings: {} }, storage);
    await storage.close();
    return identity.membersHash;
  };
  const firstHash = await restoreAndHash('one', 'an-id-7-aa');
  t.is(await restoreAndHash('again', 'an-id-7-aa'), firstHash);
  t.not(await restoreAndHash('other', 'an-id-7-bb'), firstHash);
});
