import assert from 'node:assert/strict';
import { type BackupScope, openBackup } from '../../../src/client/cluster/backup-stream.ts';
import { ServerCalls } from '../../../src/client/connection/server-calls.ts';
import { ServerDirectory } from '../../../src/client/connection/server-directory.ts';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { BackupItem } from '../../../src/formats/backup-items.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { ServerContext } from '../../../src/server/core/server-context.ts';
import { createBackupHandler } from '../../../src/server/rpc/backup.ts';
import type { BackupReply } from '../../../src/transport/generated/gossipraft/BackupReply.ts';
import type { ClientToServerHandlers } from '../../../src/transport/generated/gossipraft/ClientToServer.ts';
import { startGrpcServer } from '../../../src/transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';
import type { Case } from '../../fixtures/cases.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { createOpenAccess } from '../../fixtures/open-access.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';

export type Call = Parameters<ClientToServerHandlers['Backup']>[0];

/** Creates the minimal server context that the backup handler needs. The leader is n0. */
export function createContext(id: string, server: JournalFixture): ServerContext {
  server.state.level = servedLevelMin;
  const requests = {
    confirmLeadership: (callback: (answer: unknown) => void) =>
      callback(
        id === 'n0' ? { type: 'readable', index: server.state.appliedIndex } : { type: 'refused' },
      ),
    whenApplied: (index: number, appliedIndex: number, run: (isApplied: boolean) => void) =>
      run(index <= appliedIndex),
  };
  const context = {
    ...server.sources,
    access: createOpenAccess(),
    cluster: () => ({ clusterId: 'an-id', clusterName: 'test' }),
    host: {
      view: () => ({
        leader: 'n0',
        knownCommitIndex: 0,
        positionAt: (index: number) => ({ term: 1, index }),
      }),
    },
    applyLoop: { state: server.state },
    requests,
    repair: { createGuard: () => () => undefined },
    retention: { expire: () => Promise.resolve() },
  };
  return context as never;
}

export async function startCluster(
  t: Pick<TeardownScope, 'teardown'>,
  fixtures: readonly JournalFixture[],
  before: (id: string, call: Call) => void = () => undefined,
): Promise<ServerDirectory> {
  const ports = await freePorts(fixtures.length);
  const addresses = ports.map((port, index) => ({ id: `n${index}`, host: '127.0.0.1', port }));
  for (const [index, server] of fixtures.entries()) {
    const { id, host, port } = addresses[index] ?? { id: '', host: '', port: 0 };
    const Backup: ClientToServerHandlers['Backup'] = call => {
      before(id, call);
      createBackupHandler(createContext(id, server))(call);
    };
    const grpc = await startGrpcServer({ host, port }, [
      { definition: ClientToServer.service, implementation: { Backup } },
    ]);
    t.teardown(() => grpc.close());
  }
  const directory = new ServerDirectory('test', addresses);
  t.teardown(() => directory.close());
  return directory;
}

/** Returns the entries of a backup, with `FIRST-LAST?` for a gap. */
export async function runBackup(
  directory: ServerDirectory,
  scope?: BackupScope,
): Promise<string[]> {
  const { parts } = await openBackup({ calls: new ServerCalls(directory), directory }, 5000, scope);
  const received: BackupItem[] = [];
  for await (const part of parts) received.push(part);
  return received.flatMap(part => {
    if (part.type === 'gap') return `${part.firstSeq}-${part.lastSeq}?`;
    return part.type === 'batch'
      ? Buffer.from(part.batch.data).toString().slice(1, -1).split(',')
      : [];
  });
}

const appendTo = (stream: string): Operation => ({
  op: 'journal.appendToStream',
  batchId: stream,
  count: 1,
  data: Buffer.from(`["${stream}"]`),
  stream,
  after: undefined,
  history: undefined,
});

const trim = (name: string): Operation => ({
  op: 'journal.trimStreams',
  name,
  isPrefix: true,
  before: 4,
});

/** Backs up from a leader that has lost its archive, and a follower that has also applied `advance`. */
async function backUpFromFollower(advance: (server: JournalFixture) => unknown): Promise<string[]> {
  const [leader, follower] = [await JournalFixture.create(), await JournalFixture.create()];
  for (const server of [leader, follower]) {
    server.raiseLevel();
    server.run(...['orders/1', 'logs/a', 'invoices/1'].map(appendTo), trim('logs/'));
    await server.save();
  }
  for (const path of leader.archiveFiles) leader.disk.remove(path);
  advance(follower);
  const scope = new TeardownScope();
  const directory = await startCluster(scope, [leader, follower]);
  return runBackup(directory, { allowsGaps: true }).finally(() => scope.end());
}

/** Creates servers with identical journals: three files of 40 entries, and one more entry. */
export async function createServers(count: number): Promise<JournalFixture[]> {
  const fixtures = await Promise.all(Array.from({ length: count }, () => JournalFixture.create()));
  for (const server of fixtures) {
    for (let round = 0; round < 3; round += 1) {
      for (let put = 0; put < 20; put += 1) server.post(2);
      await server.save();
    }
    server.setKey();
    server.post(1);
  }
  return fixtures;
}

async function withCluster(
  fixtures: readonly JournalFixture[],
  run: (directory: ServerDirectory) => Promise<unknown>,
  before?: (id: string, call: Call) => void,
): Promise<void> {
  const scope = new TeardownScope();
  await run(await startCluster(scope, fixtures, before)).finally(() => scope.end());
}

export const backupRangeCases: readonly Case[] = [
  {
    title:
      'entries that no server can read fail a backup with their numbers, or on request are a gap',
    async run() {
      const servers = await createServers(3);
      for (const server of servers) server.disk.remove(server.archiveFiles[1] ?? '');
      const [{ disk, archiveFiles, posted }] = servers as [JournalFixture];
      disk.remove(archiveFiles[1] ?? '');
      await withCluster(servers, async directory => {
        await assert.rejects(runBackup(directory), {
          code: 'unreadable',
          message:
            /^no server can read journal entries 41 to 80 \(n0: .*; n1: .*; n2: .*\); no backup was made/,
        });
        const entries = await runBackup(directory, { allowsGaps: true });
        assert.deepEqual(entries, posted.toSpliced(40, 40, '41-80?'));
      });
    },
  },
  {
    title: 'a backup that allows gaps fails if it only loses its connections',
    async run() {
      const cutJournal = (_: string, call: Call): void => {
        const write = call.write.bind(call);
        call.write = (reply: BackupReply) =>
          reply.piece?.kind === 'BACKUP_KIND_BATCH' ? !call.end() : write(reply);
      };
      const run = (directory: ServerDirectory) =>
        assert.rejects(runBackup(directory, { allowsGaps: true }), { code: 'unreadable' });
      await withCluster(await createServers(2), run, cutJournal);
    },
  },
  {
    title: "a trim during a backup does not affect the holes after the leader's gap",
    async run() {
      const servers = [await JournalFixture.create(), await JournalFixture.create()] as const;
      for (const server of servers) {
        server.raiseLevel();
        server.run(appendTo('orders/1'));
        await server.save();
        server.run(...['logs/a', 'invoices/1'].map(appendTo), trim('logs/'));
        await server.save();
      }
      const [leader, follower] = servers;
      leader.disk.remove(leader.archiveFiles[0] ?? '');
      follower.run(trim('invoices/'));
      await withCluster(servers, async directory =>
        assert.deepEqual(await runBackup(directory), ['"orders/1"', '', '"invoices/1"']),
      );
    },
  },
  {
    title: "a server that fills a gap sends the holes of the backup's state",
    async run() {
      const entries = await backUpFromFollower(server => server.post(1));
      assert.deepEqual(entries, ['"orders/1"', '', '"invoices/1"']);
    },
  },
  {
    title: 'a hole of a later trim or expiry fails a backup, even one that allows gaps',
    async run() {
      const group = { group: '', before: 2, ruleVersion: 0, isWholePrefix: false, unread: [] };
      const changes: ((server: JournalFixture) => unknown)[] = [
        server => server.run(trim('orders/')),
        server => server.runAsLeader({ op: 'journal.trimGroup', ...group }),
        server => server.runAsLeader({ op: 'journal.expire', before: 2 }),
      ];
      for (const change of changes)
        await assert.rejects(
          backUpFromFollower(change),
          /n1: .*journal entry 1 .* trimmed after the backup began/,
        );
    },
  },
];
