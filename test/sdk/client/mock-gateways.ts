import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Client } from '../../../src/sdk/client/client.ts';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';

export type MockRequest = {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
};
/** A handler that does not respond acts as a hung gateway. `dead` is a port without a listener. */
export type MockGateway = 'dead' | ((request: MockRequest, response: ServerResponse) => void);

type Mocks = {
  readonly client: Client;
  readonly endpoints: readonly string[];
  /** The requests to all gateways, in the order of arrival. */
  readonly requests: readonly MockRequest[];
};

/** Runs a client against one scripted gateway for each endpoint. */
export async function withMockGateways(
  gateways: readonly MockGateway[],
  run: (mocks: Mocks) => Promise<void>,
): Promise<void> {
  const scope = new TeardownScope();
  const requests: MockRequest[] = [];
  let isClosing = false;
  const listen = async (gateway: MockGateway): Promise<number | undefined> => {
    if (gateway === 'dead') return (await freePorts(1))[0];
    const server = createServer((message, response) => {
      if (message.headers.upgrade !== undefined) return respond(response, 'no socket', 405);
      const handle = (body: string): void => {
        const request = { url: message.url ?? '', headers: message.headers, body };
        requests.push(request);
        // `close` would wait for a hung gateway to revoke the leases.
        if (isClosing) respondWithResult(response, {});
        else gateway(request, response);
      };
      text(message).then(handle, () => undefined);
    }).listen(0, '127.0.0.1');
    scope.teardown(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return (server.address() as AddressInfo).port;
  };
  try {
    const endpoints = (await Promise.all(gateways.map(listen))).map(
      port => `http://127.0.0.1:${port}`,
    );
    const client = createClient({ endpoints });
    scope.teardown(() => client.close());
    await run({ client, endpoints, requests });
  } finally {
    isClosing = true;
    await scope.end();
  }
}

export function respond(response: ServerResponse, body: object | string, status = 200): void {
  response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
}

/** Responds to a transaction with one operation. */
export const respondWithResult = (response: ServerResponse, result: object): void =>
  respond(response, { succeeded: true, revision: 1, results: [result] });

export const failWith =
  (status: number, code?: string): MockGateway =>
  (_, response) =>
    respond(response, code === undefined ? 'a proxy error' : { code, detail: code }, status);
