import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { status } from '@grpc/grpc-js';
import { systemTimers } from '../../src/common/scheduling/system-timers.ts';
import type { NodeId, Position } from '../../src/consensus/state/types.ts';
import { toHole } from '../../src/formats/journal-batch.ts';
import { journalSlot } from '../../src/machines/journal/state.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { captureState } from '../../src/machines/runtime/encoding/snapshot-records.ts';
import { applyEntry, createReplicatedState } from '../../src/machines/runtime/replicated-state.ts';
import { SnapshotFetcher } from '../../src/server/snapshot/snapshot-fetcher.ts';
import { SnapshotSource } from '../../src/server/snapshot/snapshot-source.ts';
import { JournalArchive } from '../../src/storage/archive/journal-archive.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { MemoryStore } from '../../src/storage/log/memory-store.ts';
import { writeSnapshot } from '../../src/storage/snapshot/snapshot-file.ts';
import type { FetchSnapshotReply } from '../../src/transport/generated/gossipraft/FetchSnapshotReply.ts';
import type { ServerToServerHandlers } from '../../src/transport/generated/gossipraft/ServerToServer.ts';
import { startGrpcServer } from '../../src/transport/grpc/grpc-server.ts';
import { ServerToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { readEnvelope } from '../../src/transport/wire/gossip.ts';
import { requirePresent } from '../../src/transport/wire/validate.ts';
import { clusterId, fact, makeMessage } from '../consensus/fixtures.ts';
import type { Case } from '../fixtures/cases.ts';
import { putKey, transactCommand, txn } from '../fixtures/commands.ts';
import { freePorts } from '../fixtures/free-ports.ts';

type Call = Parameters<ServerToServerHandlers['FetchSnapshot']>[0];
type SourceOptions = {
  /** Fills the values of the snapshot, whose position and size are always the same. */
  readonly letter: string;
  /** Whether it lacks fingerprints, like release 0.10.0. */
  readonly isOld?: boolean;
};

/** The first call ends after this many bytes of its snapshot. */
const cutBytes = 1_000_000;
const holesState = { index: 5000, trimMark: '1,0,1' };

/** Serves a snapshot of 2 MB, and an archive with one hole of a state that it has not applied. */
async function createSource(directory: string, letter: string): Promise<SnapshotSource> {
  mkdirSync(directory);
  const state = createReplicatedState();
  const entry = { term: 1, wallMs: 1, kind: 'command' as const };
  const open = encodeCommand({ type: 'openSession', nonce: 'n' });
  applyEntry(state, { ...entry, index: 1, payload: open });
  for (let index = 2; index <= 2000; index += 1) {
    const put = txn(putKey(`key ${index}`, letter.repeat(1000)));
    const payload = encodeCommand(transactCommand({ session: 1, sequence: index }, put));
    applyEntry(state, { ...entry, index, payload });
  }
  const position = { term: 1, index: state.appliedIndex } as Position;
  const header = { clusterName: 'test', clusterId, position, commandLevel: 1 };
  await writeSnapshot(nodeFileSystem, directory, header, captureState(state));
  state.states = { ...state.states, [journalSlot.name]: { ...journalSlot.create(), lastSeq: 2 } };
  const archive = new JournalArchive(nodeFileSystem, directory);
  await archive.raiseHolesState(holesState);
  await archive.add(Readable.from([toHole({ ...entry, index: 2 }, 1, 3)]), 2);
  const log = new MemoryStore({ persisted: () => undefined, failed: () => undefined });
  return new SnapshotSource({
    view: { committedPositionNear: () => position },
    isMember: () => true,
    directory,
    sources: { state, log, archive, timers: systemTimers },
    getRepair: () => ({
      createGuard: () => () => undefined,
      prepareSnapshot: () => Promise.resolve(),
    }),
  });
}

function interfere(call: Call, bytesMax: number, isOld: boolean): void {
  const write = call.write.bind(call);
  let sentBytes = 0;
  if (isOld) call.request.fingerprint = '';
  call.write = (reply: FetchSnapshotReply) => {
    if (isOld && reply.header) reply.header.fingerprint = '';
    sentBytes += reply.data?.length ?? 0;
    if (sentBytes <= bytesMax) return write(reply);
    call.emit('error', { code: status.ABORTED, details: 'cut' });
    return true;
  };
}

/** Starts the sources `n1`, `n2` and so on, and a fetcher. */
async function startSources(options: readonly SourceOptions[]) {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-download-'));
  const sources = await Promise.all(
    options.map(({ letter }, at) => createSource(join(root, `n${at + 1}`), letter)),
  );
  let callCount = 0;
  const FetchSnapshot: ServerToServerHandlers['FetchSnapshot'] = call => {
    const envelope = readEnvelope(requirePresent(call.request.envelope, 'envelope'));
    const at = Number(envelope.to.slice(1)) - 1;
    interfere(call, ++callCount === 1 ? cutBytes : Infinity, options[at]?.isOld === true);
    sources[at]?.serve(call, envelope);
  };
  const [port = 0] = await freePorts(1);
  const services = [{ definition: ServerToServer.service, implementation: { FetchSnapshot } }];
  const server = await startGrpcServer({ host: 'localhost', port }, services);
  const messages: string[] = [];
  const archive = new JournalArchive(nodeFileSystem, root);
  const fetcher = new SnapshotFetcher({
    envelope: to => ({ ...makeMessage({ type: 'requestVote' }, [fact('n0')]).envelope, to }),
    directory: root,
    archive,
    addressOf: id => ({ id, host: 'localhost', port }),
    log: text => messages.push(text),
  });
  const close = async (): Promise<void> => {
    await server.close();
    rmSync(root, { recursive: true, force: true });
  };
  return { fetcher, archive, messages, [Symbol.asyncDispose]: close };
}

const [a, b] = [{ letter: 'a' }, { letter: 'b' }];
const old = (source: SourceOptions): SourceOptions => ({ ...source, isOld: true });

/** The download breaks at the first source, and continues at the last. */
const resumptions: readonly [title: string, resumes: boolean, ...SourceOptions[]][] = [
  ['resumes at another source that has the same file', true, a, a],
  ['starts again at a source whose file differs at the same position and size', false, a, b],
  ['resumes at the same source of release 0.10.0', true, old(a)],
  ['starts again if it moves to a source of release 0.10.0', false, a, old(b)],
  ['starts again if it moves from a source of release 0.10.0', false, old(a), b],
];

export const downloadCases: readonly Case[] = [
  ...resumptions.map(([title, resumes, ...sources]) => ({
    title: `a broken download ${title}`,
    async run() {
      await using cluster = await startSources(sources);
      const { fetcher, messages } = cluster;
      assert.equal(await fetcher.fetch('n1' as NodeId), undefined);
      assert.ok(await fetcher.fetch(`n${sources.length}` as NodeId), messages.join('\n'));
      assert.equal(messages.join().includes('resuming'), resumes);
    },
  })),
  {
    title: 'a download of holes records the state that made them',
    async run() {
      await using cluster = await startSources([a]);
      await cluster.fetcher.fetch('n1' as NodeId);
      assert.ok(await cluster.fetcher.fetch('n1' as NodeId));
      assert.deepEqual(cluster.archive.holesState, holesState);
    },
  },
  {
    title: 'a repair with holes records the state that made them',
    async run() {
      await using cluster = await startSources([a]);
      const range = { firstSeq: 1, lastSeq: 2 };
      await cluster.fetcher.fetchEntries('n1' as NodeId, range, async batches => {
        for await (const _ of batches) assert.deepEqual(cluster.archive.holesState, holesState);
      });
      assert.deepEqual(cluster.archive.holesState, holesState);
    },
  },
];
