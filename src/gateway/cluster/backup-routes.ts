import type { ServerResponse } from 'node:http';
import { clusterGroup } from '../../api/routes/cluster.ts';
import {
  type BackupStream,
  openBackup,
  readBackupLog,
  recordBackup,
} from '../../client/cluster/backup-stream.ts';
import { linkKey } from '../../client/link-key.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import { encodeBackup } from '../../storage/snapshot/backup-file.ts';
import { markLongPoll } from '../http/long-poll.ts';
import { holdForRequest } from '../http/request-buffers.ts';
import { gatewayRoute, type Route, route } from '../http/route.ts';
import { streamHeaders } from '../http/sse.ts';

/** Each download holds one whole item and some gRPC messages outside the buffer budget. */
const downloadsMax = 4;
/** How long a client has to read the cause of a failure before it is disconnected. */
const failureGraceMs = 1000;
let downloadCount = 0;

/** The routes that make a backup. The request deadline covers only the start of a download. */
export const backupRoutes: readonly Route[] = [
  gatewayRoute(clusterGroup, 'GET /v1/backup', async (ctx, { client }, { query, deadlineMs }) => {
    // Count a download only once the leader has authorized it.
    const backup = await openBackup(client[linkKey], deadlineMs, {
      fromSeq: query.from,
      allowsGaps: query.allowJournalLoss,
    });
    if (downloadCount >= downloadsMax) {
      backup.close();
      throw new ClusterError(
        'overloaded',
        `the gateway is already sending ${downloadsMax} backups`,
      );
    }
    const { res } = ctx;
    ctx.respond = false;
    // A write error means that the client has disconnected.
    res.on('error', () => undefined);
    res.writeHead(200, { 'Content-Type': 'application/octet-stream', ...streamHeaders });
    if (ctx.method === 'HEAD') {
      backup.close();
      res.end();
    } else void sendBackup(backup, res, new Outbox(res, holdForRequest(ctx, 'response')));
  }),
  gatewayRoute(
    clusterGroup,
    'GET /v1/backup/log',
    async (ctx, { client }, { query, deadlineMs }) => {
      markLongPoll(ctx, deadlineMs);
      ctx.body = await readBackupLog(client[linkKey], query.after, deadlineMs);
    },
  ),
  route(clusterGroup, 'POST /v1/backup/record', async (ctx, { client }, { body, deadlineMs }) => {
    await recordBackup(client[linkKey], body, deadlineMs);
    ctx.body = { recorded: true };
  }),
];

async function sendBackup(
  backup: BackupStream,
  res: ServerResponse,
  outbox: Outbox,
): Promise<void> {
  let resume: (() => void) | undefined;
  res.once('close', () => resume?.());
  const write = async (bytes: Uint8Array): Promise<void> => {
    if (res.destroyed) throw new Error('the client has disconnected');
    outbox.write(Buffer.from(bytes));
    if (!outbox.isFull) return;
    await new Promise<void>(resolve => {
      resume = resolve;
      outbox.onceDrained(resolve);
    });
  };
  downloadCount += 1;
  try {
    res.flushHeaders();
    await encodeBackup({ write }, backup.header, backup.parts);
    outbox.end(() => res.end());
  } catch {
    // The last frame has the cause. An unfinished response also fails clients that only copy it.
    outbox.end(() => setTimeout(() => res.destroy(), failureGraceMs).unref());
  } finally {
    downloadCount -= 1;
    backup.close();
  }
}
