import { once } from 'node:events';
import { type IncomingMessage, request, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import type { VolumeMove } from '../../machines/services/volumes/volume.ts';
import type { Credentials } from '../../security/credentials.ts';
import { buildAgentRequestOptions, type RemoteAgent } from '../proxy/agent-request.ts';
import { digestArchive } from './archive-digest.ts';
import type { Download } from './volume-store.ts';

/*
 * Streams a volume between agents. The path `/volumes/DEPLOYMENT/ATTEMPT/INDEX` has a tar archive,
 * followed by a trailer with its digest or with the reason why it is incomplete.
 */

/** An agent of 0.10.0 refuses a request or a response without this header. */
const formatHeader = 'x-archive-format';
const archiveFormat = '2';
const digestTrailer = 'x-digest';
const errorTrailer = 'x-error';
/** A transfer fails after this long without data. Its total time has no limit. */
const idleTimeoutMs = 120_000;

/** Identifies one volume of one attempt to copy. */
export type TransferId = Pick<VolumeMove, 'deployment' | 'attempt'> & { readonly index: number };

/** Opens the volume of a transfer. Rejects unless a move in progress takes it from this node. */
export type OpenTransfer = (id: TransferId, signal: AbortSignal) => Promise<AsyncIterable<Buffer>>;

/** Responds to a request for a volume. The caller has authenticated it. */
export async function serveTransfer(
  { url = '' }: IncomingMessage,
  response: ServerResponse,
  open: OpenTransfer,
): Promise<void> {
  const [deployment = '', attempt, index] = url.split('/').slice(2).map(decodeURIComponent);
  const disconnected = new AbortController();
  const { signal } = disconnected;
  response.once('close', () => disconnected.abort());
  response.setTimeout(idleTimeoutMs, () => response.destroy());
  try {
    const archive = await open(
      { deployment, attempt: Number(attempt), index: Number(index) },
      signal,
    );
    response.writeHead(200, {
      'content-type': 'application/x-tar',
      [formatHeader]: archiveFormat,
      trailer: `${digestTrailer}, ${errorTrailer}`,
    });
    const digest = await digestArchive(
      archive,
      async chunk => response.write(chunk) || once(response, 'drain', { signal }),
    );
    response.addTrailers({ [digestTrailer]: digest });
    response.end();
  } catch (error) {
    const { message } = error as Error;
    if (response.headersSent) response.addTrailers({ [errorTrailer]: encodeURIComponent(message) });
    else response.writeHead(409).write(message);
    response.end();
  }
}

/** Requests a volume from the agent that holds it. */
export async function downloadTransfer(
  agent: RemoteAgent,
  credentials: Credentials | undefined,
  { deployment, attempt, index }: TransferId,
  signal: AbortSignal,
): Promise<Download> {
  const path = `/volumes/${encodeURIComponent(deployment)}/${attempt}/${index}`;
  const outgoing = request({ ...buildAgentRequestOptions(agent, credentials, {}), path, signal });
  outgoing.setHeader(formatHeader, archiveFormat);
  outgoing.setTimeout(idleTimeoutMs, () =>
    outgoing.destroy(new Error(`${agent.node} does not respond`)),
  );
  // After the response has begun, its body reports the error.
  outgoing.on('error', () => undefined).end();
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  if (response.statusCode !== 200)
    throw new Error(`${agent.node}: ${(await text(response)).trim()}`);
  async function* readArchive(): AsyncGenerator<Buffer> {
    try {
      yield* response;
    } catch (cause) {
      throw new Error(`the connection to ${agent.node} was lost`, { cause });
    }
    const sourceError = response.trailers[errorTrailer];
    if (sourceError !== undefined)
      throw new Error(`${agent.node}: ${decodeURIComponent(sourceError)}`);
  }
  const archive = readArchive();
  return {
    // A reader may stop at the archive's end marker, which must not close the response.
    archive: { [Symbol.asyncIterator]: () => ({ next: () => archive.next() }) },
    async finish() {
      for await (const _ of archive);
      return response.trailers[digestTrailer] ?? '';
    },
  };
}
