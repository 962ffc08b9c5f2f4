import { randomUUID } from 'node:crypto';
import { RequestProblem } from '../../api/core/problem.ts';
import { prepareTrim, toTrimBody } from '../../api/journal-trim.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { JournalPage } from '../../client/read/journal-page.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { readWatch } from '../../sdk/client/grpc-streams.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { runOperation } from '../support/run-operation.ts';
import type { Entry, Journal } from './journal.ts';

const toEntry = ({ seq, term, data }: JournalPage['entries'][number]): Entry => ({
  seq,
  term,
  data: decodeUtf8Bytes(data),
});

/** The journal, reached through the servers' gRPC ports. */
export const createGrpcJournal = (
  client: ClusterClient,
  { bodyMaxBytes }: { readonly bodyMaxBytes: number },
): Journal => ({
  async append(data, count, timeoutMs) {
    if (data.length > bodyMaxBytes) {
      const detail = `the request has ${data.length} bytes; limits.bodyMaxBytes is ${bodyMaxBytes}`;
      throw new RequestProblem('tooLarge', detail, 'Send smaller objects.');
    }
    const operation = { op: 'journal.append', batchId: randomUUID(), count, data } as const;
    return await runOperation(client, operation, timeoutMs);
  },
  async read(from, limit) {
    const page = await client.readEntries({ from, limit }, commandTimeoutMs);
    return { entries: page.entries.map(toEntry), firstKept: page.firstKept, last: page.lastSeq };
  },
  async trim(request) {
    const operation = await prepareTrim(client, request, commandTimeoutMs);
    return toTrimBody(await runOperation(client, operation));
  },
  async *follow(after) {
    const subject = { machine: 'journal', filter: {}, after } as const;
    const { signal } = new AbortController();
    for await (const { changes } of readWatch(client, subject, signal, toEntry)) yield changes;
  },
});
