import type { ClusterClient } from '../../client/cluster-client.ts';
import { linkKey } from '../../client/link-key.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { type JsonContainer, scanJsonInSteps } from '../../common/codec/scan-json.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import type { StreamFilter } from '../../common/journal-filter.ts';
import { startPolling } from '../../common/platform/polling.ts';
import { runToEnd } from '../../common/steps.ts';
import { followEntries, type TailPosition } from '../../sdk/client/journal/journal-entries.ts';
import type {
  ClientSession,
  EntryPageBody,
  QueryParameters,
} from '../../sdk/client/transport/transport.ts';
import { type RequestOptions, Session } from '../../sdk/session/session.ts';
import { type Api, createApiRunner } from '../support/api.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { Gateway } from '../support/gateway.ts';
import { printNotice } from '../support/print.ts';
import { appendStartName } from './log-lines.ts';

export const withJournal = createApiRunner(async () => ({
  ...(await import('../../gateway/journal/routes.ts')),
  ...(await import('../../gateway/txn/routes.ts')),
}));

/** The entries are JSON text. They are never parsed, so numbers keep their precision. */
export type TextPage = Omit<EntryPageBody, 'entries'> & { readonly entries: readonly string[] };

export async function readPage(
  api: Api,
  query: QueryParameters,
  options?: RequestOptions,
): Promise<TextPage> {
  const text = await api.callForText('GET /v1/entries', { query, expects: 'first_kept' }, options);
  const bytes = Buffer.from(text);
  // The items are the only containers at depth 3.
  const spans: JsonContainer[] = [];
  runToEnd(scanJsonInSteps(bytes, { depth: 3, onContainer: span => spans.push(span) }));
  const rest =
    bytes.toString('utf8', 0, spans[0]?.start ?? 0) +
    bytes.toString('utf8', spans.at(-1)?.end ?? 0);
  const items = spans.map(({ start, end }) => ungroup(bytes.subarray(start, end)));
  const isGrouped = query['grouped'] === true && query['order'] !== 'descend';
  return { ...JSON.parse(rest), entries: isGrouped ? markAppends(items) : items.flat() };
}

const dataName = ',"data":';

/** Returns the entries of an item, which can be a whole batch if the page is `grouped`. */
function ungroup(item: Buffer): string[] {
  const dataOffset = item.indexOf(dataName);
  const head = item.toString('utf8', 0, dataOffset);
  const [, seq, shared] = /^\{"seq":(\d+)(.*),"count":\d+$/s.exec(head) ?? [];
  if (seq === undefined) return [item.toString()];
  return splitJsonArray(item.subarray(dataOffset + dataName.length, -1)).map(
    (data, index) => `{"seq":${Number(seq) + index}${shared}${dataName}${decodeUtf8Bytes(data)}}`,
  );
}

/** Lists the entries of appends, and marks each start that their other members do not show. */
function markAppends(appends: readonly (readonly string[])[]): string[] {
  let previousOrigin: string | undefined;
  return appends.flatMap(entries => {
    const [first = ''] = entries;
    const dataOffset = first.indexOf(dataName);
    const origin = first.slice(first.indexOf(','), dataOffset);
    const isAlike = origin === previousOrigin;
    previousOrigin = origin;
    if (!isAlike) return entries;
    const head = first.slice(0, dataOffset);
    return entries.with(0, `${head},"${appendStartName}":true${first.slice(dataOffset)}`);
  });
}

export const readBounds = (api: Api, { stream, prefix }: StreamFilter): Promise<TextPage> =>
  readPage(api, { stream, prefix, from: Number.MAX_SAFE_INTEGER, limit: 1 });

/** For a command that has found no entry: explains a `--stream` that seems meant as a prefix. */
export function suggestPrefix({ stream = '' }: StreamFilter): void {
  const prefix = stream.replace(/\*.*/s, '');
  if (prefix === stream && !stream.endsWith('/')) return;
  const reason = prefix === stream ? 'no entry matches' : '* is not a wildcard';
  printNotice(`${reason}; for all streams that start with "${prefix}", pass --prefix`);
}

/** The gateway sends `data` as the last member of an entry. */
export const getData = (entry: string): string =>
  entry.slice(entry.indexOf(dataName) + dataName.length, -1);

const failurePollIntervalMs = 1000;

/** Yields each entry from a position once. Reconnects for as long as it takes. */
export async function* tailEntries(
  { target }: Api,
  filter: QueryParameters,
  position: TailPosition,
): AsyncGenerator<readonly string[]> {
  const follow = (session: ClientSession, onRetry?: (error: Error) => void) =>
    followEntries(
      session,
      { signal: session.closing, onRetry, hasConnected: true },
      filter,
      position,
    );
  const batches =
    target instanceof Gateway
      ? target.reportOutages(onRetry => follow(target.session, onRetry))
      : reportConnectFailures(target.client, follow(await createGrpcSession(target)));
  for await (const { changes } of batches) yield changes;
}

/** A gRPC watch reconnects silently, also while DNS or TLS fails. Reports each such cause once. */
async function* reportConnectFailures<Item>(
  client: ClusterClient,
  items: AsyncIterable<Item>,
): AsyncGenerator<Item> {
  let reported: string | undefined;
  const stopPolling = startPolling(failurePollIntervalMs, () => {
    const { connectFailure } = client[linkKey].directory;
    if (connectFailure !== undefined && connectFailure !== reported)
      printNotice(`cannot connect to ${connectFailure}; reconnecting`);
    reported = connectFailure;
  });
  try {
    yield* items;
  } finally {
    stopPolling();
  }
}

async function createGrpcSession({ client }: NonNullable<Api['servers']>): Promise<ClientSession> {
  const { GrpcTransport } = await import('../../sdk/client/transport/grpc-transport.ts');
  return new Session(new GrpcTransport(client), {
    timeoutMs: commandTimeoutMs,
    onRetry: undefined,
  });
}
