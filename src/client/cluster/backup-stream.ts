import { setTimeout as wait } from 'node:timers/promises';
import type { ClientReadableStream } from '@grpc/grpc-js';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Position } from '../../common/types.ts';
import {
  assertTotalsMatch,
  BackupCounter,
  type BackupItem,
  ChunkAssembler,
  CorruptBackupError,
} from '../../formats/backup-items.ts';
import type { BackupReply__Output as Reply } from '../../transport/generated/gossipraft/BackupReply.ts';
import { isDenial, readAccessStatus } from '../../transport/wire/access.ts';
import { readBackupChunk } from '../../transport/wire/backup.ts';
import { readPosition } from '../../transport/wire/gossip.ts';
import type { ServerCalls } from '../connection/server-calls.ts';
import { refusalError } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';

/** A server that sends nothing for this long is treated as failed. */
const idleTimeoutMs = 10_000;

/** Describes the state that a backup captures. */
export type BackupStreamHeader = {
  readonly clusterId: string | undefined;
  readonly position: Position;
  readonly keys: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
};

/** A point-in-time backup of the cluster. */
export type BackupStream = {
  readonly header: BackupStreamHeader;
  /** Whether the cluster records completed backups, which needs feature level 9. */
  readonly canRecord: boolean;
  /** Iteration rejects with a ClusterError if the backup is incomplete. */
  readonly parts: AsyncIterable<BackupItem>;
};

type ReplyIterator = AsyncIterator<Reply>;

/** Starts streaming a backup from the leader. Rejects with a ClusterError. */
export async function openBackup(
  calls: ServerCalls,
  directory: ServerDirectory,
  timeoutMs: number,
): Promise<BackupStream> {
  let stream: ClientReadableStream<Reply> | undefined;
  let leader: ServerConnection | undefined;
  let replies: ReplyIterator | undefined;
  const { header } = await calls.callLeader(timeoutMs, (connection, attemptMs) => {
    stream?.cancel();
    leader = connection;
    stream = connection.backup();
    replies = iterateReplies(stream);
    return nextReply(replies, attemptMs).catch((error): Reply => {
      const refused = readAccessStatus(error);
      if (refused === undefined) throw error;
      return { refused };
    });
  });
  if (!header || replies === undefined || leader === undefined) {
    throw new ClusterError('refused', 'the cluster does not support backups; upgrade its servers');
  }
  const { clusterId, keys, firstSeq, lastSeq } = header;
  const metadata = {
    position: readPosition(header.position, 'position'),
    clusterId,
    keys,
    firstSeq,
    lastSeq,
  };
  const parts = streamParts(metadata, replies, leader, directory);
  return { header: metadata, canRecord: header.canRecord, parts };
}

function iterateReplies(stream: ClientReadableStream<Reply>): ReplyIterator {
  // The iterator reports errors. This listener keeps a cancelled stream from crashing the process.
  stream.on('error', () => undefined);
  return stream[Symbol.asyncIterator]() as ReplyIterator;
}

/** Streams the state from the leader, then the journal entries, which any server can supply. */
async function* streamParts(
  metadata: BackupStreamHeader,
  replies: ReplyIterator,
  leader: ServerConnection,
  directory: ServerDirectory,
): AsyncGenerator<BackupItem> {
  try {
    yield* readSection(replies);
  } catch (error) {
    throwIfDenied(error);
    const text = `the backup stream from ${leader.id} failed (${(error as Error).message})`;
    throw new ClusterError('serverUnreachable', `${text}; no backup was made`);
  }
  yield* streamJournal(metadata, { id: leader.id, replies }, directory);
}

async function* streamJournal(
  { firstSeq, lastSeq, position }: BackupStreamHeader,
  leader: { readonly id: string; readonly replies: ReplyIterator },
  directory: ServerDirectory,
): AsyncGenerator<BackupItem> {
  /** The error of each server that has failed since the last progress. */
  const errors = new Map<string, string>();
  let source = leader;
  let nextSeq = firstSeq;
  for (;;) {
    const startSeq = nextSeq;
    try {
      for await (const part of readSection(source.replies)) {
        if (part.type === 'batch') nextSeq = part.batch.firstSeq + part.batch.count;
        yield part;
      }
    } catch (error) {
      throwIfDenied(error);
      if (nextSeq > startSeq) errors.clear();
      errors.set(source.id, (error as Error).message);
    }
    if (nextSeq > lastSeq) return;
    const fallbackServer = directory.connections.find(({ id }) => !errors.has(id));
    if (fallbackServer === undefined) throw unreadableError(nextSeq, lastSeq, errors);
    const range = { fromSeq: nextSeq, throughSeq: lastSeq, appliedIndex: position.index };
    source = { id: fallbackServer.id, replies: iterateReplies(fallbackServer.backup(range)) };
  }
}

function throwIfDenied(error: unknown): void {
  const refusal = readAccessStatus(error);
  if (refusal !== undefined && isDenial(refusal)) throw refusalError(refusal);
}

function unreadableError(
  nextSeq: number,
  lastSeq: number,
  errors: ReadonlyMap<string, string>,
): ClusterError {
  const details = [...errors].map(([id, text]) => `${id}: ${text}`).join('; ');
  return new ClusterError(
    'unreadable',
    `no server can read journal entries ${nextSeq} to ${lastSeq} (${details}); no backup was made`,
  );
}

/**
 * Yields backup items until the server ends the section. Throws if they do not match the totals
 * that the server reports at the end.
 */
async function* readSection(replies: ReplyIterator): AsyncGenerator<BackupItem> {
  const assembler = new ChunkAssembler();
  const counter = new BackupCounter();
  for (;;) {
    const { piece, end, refused } = await nextReply(replies, idleTimeoutMs);
    if (refused) throw new Error(refused.detail);
    if (end?.totals) {
      assertTotalsMatch(counter.totals, end.totals);
      if (!assembler.isIdle) throw new CorruptBackupError('a backup item is incomplete');
      if (end.gap !== '') throw new Error(end.gap);
      return;
    }
    if (!piece) throw new Error('the server sent an unknown message type');
    const part = assembler.add(readBackupChunk(piece));
    if (part === undefined) continue;
    counter.add(part);
    yield part;
  }
}

async function nextReply(replies: ReplyIterator, timeoutMs: number): Promise<Reply> {
  const cancelTimer = new AbortController();
  const result = await Promise.race([
    replies.next(),
    wait(timeoutMs, undefined, { signal: cancelTimer.signal, ref: false }),
  ]).finally(() => cancelTimer.abort());
  if (result === undefined) throw new Error(`the server sent nothing for ${timeoutMs / 1000} s`);
  if (result.done === true) throw new Error('the stream ended before the backup was complete');
  return result.value;
}
