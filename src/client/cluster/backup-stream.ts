import { setTimeout as wait } from 'node:timers/promises';
import type { ClientReadableStream } from '@grpc/grpc-js';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Position } from '../../common/types.ts';
import {
  BackupCount,
  type BackupPart,
  BrokenBackup,
  demandSame,
  PieceJoiner,
} from '../../formats/backup-items.ts';
import type { BackupReply__Output as Reply } from '../../transport/generated/gossipraft/BackupReply.ts';
import { readPiece } from '../../transport/wire/backup.ts';
import { readPosition } from '../../transport/wire/gossip.ts';
import type { ServerCalls } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';

/** A server that sends nothing for this long is treated as failed. */
const silenceMs = 10_000;

/** Describes the state that a backup captures. */
export type BackupBeginning = {
  readonly clusterId: string | undefined;
  readonly position: Position;
  readonly keys: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
};

/** A point-in-time backup of the cluster. */
export type BackupStream = {
  readonly header: BackupBeginning;
  /** Iteration rejects with a ClusterError if the backup is incomplete. */
  readonly parts: AsyncIterable<BackupPart>;
};

type Replies = AsyncIterator<Reply>;

/** Opens the stream at the leader. Rejects with a ClusterError. */
export async function openBackup(
  calls: ServerCalls,
  directory: ServerDirectory,
  timeoutMs: number,
): Promise<BackupStream> {
  let stream: ClientReadableStream<Reply> | undefined;
  let leader: ServerConnection | undefined;
  let replies: Replies | undefined;
  const { header } = await calls.askLeader(timeoutMs, (connection, attemptMs) => {
    stream?.cancel();
    leader = connection;
    stream = connection.backup();
    replies = repliesOf(stream);
    return next(replies, attemptMs);
  });
  if (!header || replies === undefined || leader === undefined) {
    throw new ClusterError('refused', 'the cluster does not support backups');
  }
  const { clusterId, keys, firstSeq, lastSeq } = header;
  const beginning = {
    position: readPosition(header.position, 'position'),
    clusterId,
    keys,
    firstSeq,
    lastSeq,
  };
  return { header: beginning, parts: partsOf(beginning, replies, leader, directory) };
}

function repliesOf(stream: ClientReadableStream<Reply>): Replies {
  // The iterator reports errors. This listener keeps a cancelled stream from crashing the process.
  stream.on('error', () => undefined);
  return stream[Symbol.asyncIterator]() as Replies;
}

/** Streams the state from the leader, then the journal entries, which any server can supply. */
async function* partsOf(
  beginning: BackupBeginning,
  replies: Replies,
  leader: ServerConnection,
  directory: ServerDirectory,
): AsyncGenerator<BackupPart> {
  try {
    yield* partsUntilEnd(replies);
  } catch (error) {
    const text = `the backup stream from ${leader.id} failed (${(error as Error).message})`;
    throw new ClusterError('serverUnreachable', `${text}; no backup was made`);
  }
  yield* objectsOf(beginning, { id: leader.id, replies }, directory);
}

async function* objectsOf(
  { firstSeq, lastSeq, position }: BackupBeginning,
  leader: { readonly id: string; readonly replies: Replies },
  directory: ServerDirectory,
): AsyncGenerator<BackupPart> {
  /** The error of each server that has failed since the last progress. */
  const problems = new Map<string, string>();
  let source = leader;
  let next = firstSeq;
  for (;;) {
    const before = next;
    try {
      for await (const part of partsUntilEnd(source.replies)) {
        if (part.type === 'batch') next = part.batch.firstSeq + part.batch.count;
        yield part;
      }
    } catch (error) {
      if (next > before) problems.clear();
      problems.set(source.id, (error as Error).message);
    }
    if (next > lastSeq) return;
    const other = directory.connections.find(({ id }) => !problems.has(id));
    if (other === undefined) throw unreadable(next, lastSeq, problems);
    const range = { fromSeq: next, throughSeq: lastSeq, appliedIndex: position.index };
    source = { id: other.id, replies: repliesOf(other.backup(range)) };
  }
}

function unreadable(
  next: number,
  lastSeq: number,
  problems: ReadonlyMap<string, string>,
): ClusterError {
  const texts = [...problems].map(([id, text]) => `${id}: ${text}`).join('; ');
  return new ClusterError(
    'unreadable',
    `no server can read journal entries ${next} to ${lastSeq} (${texts}); no backup was made`,
  );
}

/** Yields parts up to the next end marker. Throws if they do not match the marker's totals. */
async function* partsUntilEnd(replies: Replies): AsyncGenerator<BackupPart> {
  const joiner = new PieceJoiner();
  const count = new BackupCount();
  for (;;) {
    const { piece, end, refused } = await next(replies, silenceMs);
    if (refused) throw new Error(refused.detail);
    if (end?.totals) {
      demandSame(count.totals, end.totals);
      if (!joiner.isIdle) throw new BrokenBackup('a backup item is incomplete');
      if (end.gap !== '') throw new Error(end.gap);
      return;
    }
    if (!piece) throw new Error('the server sent an unknown message type');
    const part = joiner.add(readPiece(piece));
    if (part === undefined) continue;
    count.add(part);
    yield part;
  }
}

async function next(replies: Replies, timeoutMs: number): Promise<Reply> {
  const late = new AbortController();
  const result = await Promise.race([
    replies.next(),
    wait(timeoutMs, undefined, { signal: late.signal, ref: false }),
  ]).finally(() => late.abort());
  if (result === undefined) throw new Error(`the server sent nothing for ${timeoutMs / 1000} s`);
  if (result.done === true) throw new Error('the stream ended before the backup was complete');
  return result.value;
}
