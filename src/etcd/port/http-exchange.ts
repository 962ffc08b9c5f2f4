import type { IncomingMessage, ServerResponse } from 'node:http';
import type { BufferHolder } from '../../common/memory/buffer-holder.ts';
import { Outbox } from '../../common/memory/outbox.ts';
import type { Connection } from '../../security/tls-acceptor.ts';

/** One HTTP/1.1 request on the etcd port. */
export type HttpExchange = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly connection: Connection;
};

/** Sends a complete response. With `memory`, it counts in the buffer budget until it is read. */
export function send(
  response: ServerResponse,
  status: number,
  type: string,
  body: string,
  memory?: BufferHolder,
): void {
  const bytes = Buffer.from(body);
  response.writeHead(status, {
    'Content-Type': type,
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    'Content-Length': bytes.length,
  });
  if (memory === undefined) response.end(bytes);
  else {
    memory.resize(0);
    memory.setStage('response');
    const outbox = new Outbox(response, memory);
    outbox.write(bytes);
    outbox.end(() => response.end());
  }
  // Discard the rest of a refused body, so that the client gets to read the response.
  response.req.resume();
}
