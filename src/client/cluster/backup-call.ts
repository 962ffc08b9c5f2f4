import type { ClientReadableStream } from '@grpc/grpc-js';
import { waitAtMost } from '../../common/platform/time-limit.ts';
import {
  assertTotalsMatch,
  BackupCounter,
  type BackupItem,
  ChunkAssembler,
  CorruptBackupError,
} from '../../formats/backup-items.ts';
import type { BackupRange } from '../../transport/generated/gossipraft/BackupRange.ts';
import type { BackupReply__Output as Reply } from '../../transport/generated/gossipraft/BackupReply.ts';
import { type ForwardedToken, isDenial, readAccessStatus } from '../../transport/wire/access.ts';
import { readBackupChunk } from '../../transport/wire/backup.ts';
import { refusalError } from '../connection/server-calls.ts';
import type { ServerConnection } from '../connection/server-connection.ts';

/** A server that sends nothing for this long is treated as failed. */
const idleTimeoutMs = 10_000;

/** The Backup call that currently supplies the data. Starting another cancels it. */
export class BackupCall {
  /** Empty until the first call has started. */
  serverId = '';
  readonly #token: ForwardedToken;
  #stream: ClientReadableStream<Reply> | undefined;
  #replies: AsyncIterator<Reply> | undefined;

  constructor(token: ForwardedToken) {
    this.#token = token;
  }

  start(server: ServerConnection, range?: BackupRange, fromSeq?: number): void {
    this.cancel();
    this.serverId = server.id;
    // The iterator reports errors. This listener keeps a cancelled stream from crashing the process.
    this.#stream = server.backup(range, this.#token, fromSeq).on('error', () => undefined);
    this.#replies = this.#stream[Symbol.asyncIterator]();
  }

  async next(timeoutMs: number): Promise<Reply> {
    const result = this.#replies && (await waitAtMost(timeoutMs, this.#replies.next()));
    if (result === undefined) throw new Error(`the server sent nothing for ${timeoutMs / 1000} s`);
    if (result.done === true) throw new Error('the stream ended before the backup was complete');
    return result.value;
  }

  /**
   * Yields backup items until the server ends the section. Throws if they do not match the totals
   * that the server reports at the end.
   */
  async *readSection(): AsyncGenerator<BackupItem> {
    const assembler = new ChunkAssembler();
    const counter = new BackupCounter();
    for (;;) {
      const { piece, end, refused } = await this.next(idleTimeoutMs);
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

  cancel(): void {
    this.#stream?.cancel();
  }
}

export function throwIfDenied(error: unknown): void {
  const refusal = readAccessStatus(error);
  if (refusal !== undefined && isDenial(refusal)) throw refusalError(refusal);
}
