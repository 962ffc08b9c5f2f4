import { once } from 'node:events';
import http, { type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';

export type Reply = {
  readonly status: number;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
};
export type Access = { readonly ca?: string; readonly token?: string };
export type Send = (
  method: string,
  path: string,
  body?: string | Uint8Array,
  headers?: Readonly<Record<string, string>>,
) => Promise<Reply>;

const timeoutMs = 60_000;

/** Returns an HTTP client for a host. It stays in the host's site, wherever this process moves. */
export function createSender(url: string, { ca, token }: Access = {}): Send {
  const { Agent, request } = ca === undefined ? http : https;
  const localAddress = new URL(url).hostname.replace(/\d+$/, '1');
  const agent = new Agent({ keepAlive: true, timeout: 4000, localAddress, ...(ca && { ca }) });
  const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return async (method, path, body, extraHeaders = {}) => {
    const isValue = body === undefined || path.startsWith('/v1/kv/');
    const type = isValue ? {} : { 'content-type': 'application/json' };
    const headers = { 'x-gossip-raft': '1', ...type, ...authorization, ...extraHeaders };
    const signal = AbortSignal.timeout(timeoutMs);
    const outgoing = request(url + path, { method, agent, headers, signal });
    outgoing.on('error', () => undefined).end(body);
    const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage];
    return {
      status: incoming.statusCode ?? 0,
      body: await text(incoming),
      headers: incoming.headers,
    };
  };
}

/** Sends JSON and parses the response. Throws unless the request succeeds. */
export async function callJson<Body>(
  send: Send,
  method: string,
  path: string,
  body?: unknown,
): Promise<Body> {
  const reply = await send(method, path, body === undefined ? undefined : JSON.stringify(body));
  if (reply.status >= 300) throw new Error(`${path}: ${reply.status} ${reply.body.slice(0, 300)}`);
  return JSON.parse(reply.body) as Body;
}
