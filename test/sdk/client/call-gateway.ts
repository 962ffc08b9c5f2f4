import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage, RequestListener, Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { createApp } from '../../../src/gateway/app.ts';
import {
  createHttpServer,
  defaultHttpLimits,
  type HttpLimits,
} from '../../../src/gateway/http/server.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { until } from '../../fixtures/until.ts';
import { InMemoryGateway } from '../../gateway/in-memory-gateway.ts';

export type Setup = {
  readonly client: Client;
  readonly url: string;
  readonly server: Server;
  /** The names of the queries that the gateway has sent to the cluster. */
  readonly queries: string[];
  /** The paths of the HTTP requests since the client has opened its socket. */
  readonly paths: readonly string[];
  /** The connections that have asked for an upgrade. */
  readonly upgrades: readonly Socket[];
  /** Lets the reads and writes of the key `slow` continue. */
  release(): void;
};

type Options = {
  /** Returns true if it has answered the request in place of the gateway. */
  readonly proxy?: (...exchange: Parameters<RequestListener>) => unknown;
  /** Defaults to true. */
  readonly opensSocket?: boolean;
  readonly limits?: Partial<HttpLimits>;
};

/** Runs a client against a real gateway, which holds each write or read of the key `slow`. */
export async function withGateway(
  run: (setup: Setup) => Promise<void>,
  { proxy, opensSocket = true, limits }: Options = {},
): Promise<void> {
  const end = new AbortController();
  const ended = once(end.signal, 'abort');
  const hold = <Result>(input: unknown, call: () => Promise<Result>): Promise<Result> =>
    JSON.stringify(input).includes('"slow"') ? ended.then(call) : call();
  const queries: string[] = [];
  const gateway = new InMemoryGateway(context => {
    const { transact, query } = context.client;
    context.client.transact = (transaction, options) =>
      hold(transaction, () => transact(transaction, options));
    context.client.query = (name, fields, ...options) => {
      queries.push(name);
      return hold(fields, () => query(name, fields, ...options));
    };
    return createApp(context);
  });
  const paths: string[] = [];
  const upgrades: Socket[] = [];
  const listener: RequestListener = (request, response) => {
    paths.push(request.url?.split('?')[0] ?? '');
    if (!proxy?.(request, response)) gateway.listener(request, response);
  };
  const server = createHttpServer(listener, { ...defaultHttpLimits, ...limits });
  server.on('upgrade', ({ socket }: IncomingMessage) => upgrades.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createClient({ endpoints: [url] });
  try {
    if (opensSocket) await waitForSocket(client, paths);
    paths.length = 0;
    await run({ client, paths, url, server, queries, upgrades, release: () => end.abort() });
    assert.deepEqual(gateway.errors, []);
  } finally {
    end.abort();
    await client.close();
    server.close().closeAllConnections();
  }
}

/** Reads until a call needs no HTTP request. */
export const waitForSocket = (client: Client, paths: readonly string[]): Promise<unknown> =>
  until('the socket is open', async () => {
    const count = paths.length;
    await client.kv.get('a');
    return paths.length === count;
  });

export const incrementTwoKeys = ({ kv }: Client, options = {}): Promise<number[]> =>
  Promise.all([kv.increment('a', 1, options), kv.increment('b', 2, options)]);
