import test from 'ava';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { createBackupHandler } from '../../../src/server/rpc/backup.ts';
import type { BackupReply } from '../../../src/transport/generated/gossipraft/BackupReply.ts';
import { until } from '../../fixtures/until.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import {
  backupRangeCases,
  type Call,
  createContext,
  createServers,
  runBackup,
  startCluster,
} from './backup-cases.ts';

test('when the leader cannot read some journal entries, a backup fetches them from another server', async t => {
  const fixtures = await createServers(3);
  const [leader, second] = fixtures;
  const [, middle = ''] = leader?.archiveFiles ?? [];
  leader?.disk.remove(middle);
  // The second server has those entries but is missing later ones.
  second?.disk.remove(second.archiveFiles.at(-1) ?? '');
  t.deepEqual(await runBackup(await startCluster(t, fixtures)), leader?.posted);
});

test("when a chunk of journal entries is missing from the leader's Backup stream, the client fetches the rest from another server", async t => {
  const fixtures = await createServers(2);
  let chunks = 0;
  const dropChunk = (id: string, call: Call): void => {
    const write = call.write.bind(call);
    call.write = (reply: BackupReply) => {
      const isBatch = reply.piece?.kind === 'BACKUP_KIND_BATCH';
      if (isBatch) chunks += 1;
      return id === 'n0' && isBatch && chunks === 10 ? true : write(reply);
    };
  };
  t.deepEqual(await runBackup(await startCluster(t, fixtures, dropChunk)), fixtures[0]?.posted);
});

test('a backup fails when the leader ends the Backup stream before it has sent the state machine snapshot', async t => {
  const fixtures = await createServers(2);
  const disconnect = (_: string, call: Call): void => {
    const write = call.write.bind(call);
    call.write = (reply: BackupReply) => {
      if (reply.header === undefined) call.end();
      return reply.header === undefined ? true : write(reply);
    };
  };
  await t.throwsAsync(async () => runBackup(await startCluster(t, fixtures, disconnect)), {
    message:
      /^the backup stream from n0 failed \(the stream ended before the backup was complete\); no backup was made$/,
  });
});

test('the Backup RPC rejects a journal range with invalid numbers or with a log index that the server has not applied yet', async t => {
  const [server] = await createServers(1);
  const getRejection = (range: object): string | undefined => {
    let refused: string | undefined;
    const call = {
      request: { clusterId: 'an-id', clusterName: 'test', range },
      on: () => undefined,
      write: (reply: BackupReply) => {
        refused = `${reply.refused?.reason}: ${reply.refused?.detail}`;
      },
      end: () => undefined,
    };
    if (server !== undefined) createBackupHandler(createContext('n1', server))(call as never);
    return refused;
  };
  const validRange = { fromSeq: 1, throughSeq: 2, appliedIndex: 3 };
  for (const field of Object.keys(validRange)) {
    for (const number of [Number.NaN, -1, 1.5, 2 ** 53]) {
      t.is(
        getRejection({ ...validRange, [field]: number }),
        `REFUSAL_INVALID: ${field} is ${number}, expected an integer from 0 to 2^52`,
      );
    }
  }
  t.is(
    getRejection({ ...validRange, appliedIndex: 1e9 }),
    'REFUSAL_OVERLOADED: entry 1000000000 is not applied on this server yet',
  );
});

test.serial('backups that arrive during a long entry wait for it one at a time', async t => {
  const server = await JournalFixture.create();
  const context = createContext('n0', server);
  const waiters: (() => void)[] = [];
  const state = { ...server.state, isMidEntry: true };
  const applyLoop = { state, afterEntry: (run: () => void) => waiters.push(run) };
  const handle = createBackupHandler({ ...context, applyLoop } as never);
  const backups = [1, 2, 3].map(
    () =>
      new Promise(end =>
        handle({ request: { range: null }, on: () => undefined, write: () => true, end } as never),
      ),
  );
  await until('the first backup to wait', () => waiters.length > 0 && !scheduler.isBusy);
  t.is(waiters.length, 1);
  state.isMidEntry = false;
  for (const resume of waiters) resume();
  await Promise.all(backups);
});

for (const { title, run } of backupRangeCases)
  test(title, t => t.notThrowsAsync(async () => run()));
