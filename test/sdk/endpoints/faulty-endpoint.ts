import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';

const html = '<html><body>Welcome</body></html>';
const wrongResponses = {
  '404 HTML': { status: 404, type: 'text/html', body: html },
  '200 HTML': { status: 200, type: 'text/html', body: html },
  '200 {"ok":true}': { status: 200, type: 'application/json', body: '{"ok":true}' },
  '200 typical JSON': {
    status: 200,
    type: 'application/json',
    body: '{"id":"1","name":"a","state":"ok","status":"ok","count":1,"total":1,"result":1,"data":[]}',
  },
} as const;

/**
 * A `silent` endpoint accepts requests and does nothing with them. A `half-open` one keeps its
 * connections and passes requests to the gateway, but no byte of a response arrives any more.
 */
export type Fault = keyof typeof wrongResponses | 'silent' | 'half-open';
export const faults = [...Object.keys(wrongResponses), 'silent', 'half-open'] as readonly Fault[];

const agent = new Agent({ keepAlive: true, timeout: 2000 });

/** An endpoint that works as a proxy for a gateway until `fail` is called. */
export class FaultyEndpoint {
  /** The number of responses that the fault has replaced or withheld. */
  faultCount = 0;
  /** Whether the gateway has received a request whose response was withheld. */
  hasLostResponse = false;
  readonly fault: Fault;
  readonly #gatewayUrl: string;
  readonly #server = createServer((message, response) => this.#handle(message, response));
  readonly #openResponses = new Map<ServerResponse, string>();
  readonly #startedResponses = new WeakSet<ServerResponse>();
  /** The clients' ends of WebSockets. */
  readonly #sockets = new Set<Socket>();
  #hasFailed = false;

  private constructor(gatewayUrl: string, fault: Fault) {
    this.#gatewayUrl = gatewayUrl;
    this.fault = fault;
    this.#server.on('upgrade', (message, socket: Socket) => this.#tunnel(message, socket));
  }

  static async start(gatewayUrl: string, fault: Fault): Promise<FaultyEndpoint> {
    const endpoint = new FaultyEndpoint(gatewayUrl, fault);
    // An idle connection that the server closes just as it is reused would be another fault.
    endpoint.#server.keepAliveTimeout = 0;
    await once(endpoint.#server.listen(0, '127.0.0.1'), 'listening');
    return endpoint;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Whether a long poll whose path matches is in progress. */
  isServing(path: RegExp): boolean {
    return [...this.#openResponses.values()].some(url => path.test(url));
  }

  /** Whether a stream whose path matches has delivered its first event. */
  isStreaming(path: RegExp): boolean {
    return [...this.#openResponses].some(
      ([response, url]) => path.test(url) && this.#startedResponses.has(response),
    );
  }

  /**
   * Starts the fault. Unless it is `half-open`, streams and waits for jobs are cut off. A claim in
   * progress then ends normally, because a job could otherwise be lost in transit.
   */
  fail(): void {
    this.#hasFailed = true;
    for (const response of this.#openResponses.keys()) {
      if (this.fault !== 'half-open' && response.req.method !== 'GET') continue;
      this.faultCount += 1;
      if (this.fault !== 'half-open') response.destroy();
    }
  }

  recover(): void {
    this.#hasFailed = false;
  }

  get #isDark(): boolean {
    return this.#hasFailed && this.fault === 'half-open';
  }

  close(): void {
    this.#server.close().closeAllConnections();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Under a fault with a wrong response, that text takes the place of the gateway's frames. */
  #tunnel({ method, url, headers }: IncomingMessage, socket: Socket): void {
    const { hostname, port } = new URL(this.#gatewayUrl);
    const upstream = connect(Number(port), hostname);
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`);
    let isOpen = false;
    this.#sockets.add(socket);
    socket.on('data', (chunk: Buffer) => {
      const fault = this.#hasFailed ? this.fault : undefined;
      if (fault !== undefined) this.faultCount += 1;
      if (fault === undefined || fault === 'half-open') upstream.write(chunk);
      else if (fault !== 'silent') socket.end(wrongResponses[fault].body);
    });
    upstream.on('data', (chunk: Buffer) => {
      if (this.#isDark) this.hasLostResponse ||= isOpen;
      else if (socket.writable) socket.write(chunk);
      isOpen = true;
    });
    socket.on('error', () => undefined).on('end', () => socket.destroy());
    socket.on('close', () => {
      this.#sockets.delete(socket);
      upstream.destroy();
    });
    upstream.on('error', () => undefined).on('close', () => this.#isDark || socket.destroy());
  }

  #handle(message: IncomingMessage, response: ServerResponse): void {
    const fault = this.#hasFailed ? this.fault : undefined;
    if (fault !== undefined) this.faultCount += 1;
    if (fault === undefined || fault === 'half-open') this.#forward(message, response);
    else if (fault !== 'silent') {
      const { status, type, body } = wrongResponses[fault];
      response.writeHead(status, { 'content-type': type }).end(body);
    }
  }

  #forward(message: IncomingMessage, response: ServerResponse): void {
    const { method, url = '', headers } = message;
    const upstream = request(`${this.#gatewayUrl}${url}`, { method, headers, agent }, reply => {
      if (this.#isDark) this.hasLostResponse = true;
      else response.writeHead(reply.statusCode ?? 502, reply.headers);
      reply.on('data', chunk => this.#isDark || response.write(chunk));
      reply.once('data', () => this.#startedResponses.add(response));
      reply.on('end', () => this.#isDark || response.end());
    });
    this.#openResponses.set(response, url);
    response.on('close', () => {
      this.#openResponses.delete(response);
      upstream.destroy();
    });
    upstream.on('error', () => this.#isDark || response.destroy());
    message.pipe(upstream);
  }
}
