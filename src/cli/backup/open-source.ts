import { routeRequest } from '../../api/calls/route-request.ts';
import type { Source } from '../../backup/source/source.ts';
import { readBackupLog, recordBackup } from '../../client/cluster/backup-stream.ts';
import { linkKey } from '../../client/link-key.ts';
import { decode } from '../../common/codec/codec.ts';
import { type LogPage, logPageCodec } from '../../formats/log-page.ts';
import { explainWrongPath } from '../../sdk/http/http-error.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { Gateway } from '../support/gateway.ts';
import { openClient } from '../support/with-client.ts';
import { recordAtGateway, withBackupSource } from './backup-source.ts';

/** A connection to a machine that has vanished is not reset. It only goes silent. */
const pageIdleTimeoutMs = 10_000;

/** Connects to the gateway if `--url` is set, and otherwise to the servers. */
export async function openSource(
  options: ClientOptions & { readonly follow?: boolean },
): Promise<Source> {
  const kind = options.follow === true ? 'follow' : 'target';
  const readBase: Source['readBase'] = (fromSeq, save) =>
    withBackupSource(options, save, { fromSeq });
  if (options.url !== undefined) {
    const gateway = new Gateway(options.url, options);
    return {
      readBase,
      readLog: after => downloadPage(gateway, after),
      record: maxAgeMs => recordAtGateway(gateway, { kind, maxAgeMs }),
      close: () => undefined,
    };
  }
  const { client } = await openClient(options);
  const link = client[linkKey];
  return {
    readBase,
    readLog: async after =>
      decode(logPageCodec, await readBackupLog(link, after, commandTimeoutMs)),
    record: maxAgeMs => recordBackup(link, { kind, maxAgeMs }, commandTimeoutMs),
    close: () => client.close(),
  };
}

async function downloadPage(gateway: Gateway, after: number | undefined): Promise<LogPage> {
  const connection = new AbortController();
  const timeOut = (): void =>
    connection.abort(new Error(`no data for ${pageIdleTimeoutMs / 1000} s`));
  const timer = setTimeout(timeOut, pageIdleTimeoutMs);
  try {
    const request = routeRequest('GET /v1/backup/log', { query: { after } });
    const { body } = await gateway.openStream(request, 'application/octet-stream', connection);
    const chunks: Uint8Array[] = [];
    timer.refresh();
    for await (const chunk of body) {
      chunks.push(chunk);
      timer.refresh();
    }
    return decode(logPageCodec, Buffer.concat(chunks));
  } catch (cause) {
    connection.abort();
    throw gateway.addAdvice(explainWrongPath(gateway.url, cause));
  } finally {
    clearTimeout(timer);
  }
}
