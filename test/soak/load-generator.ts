import { connect, type Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

/*
 * An HTTP load generator. It runs in a worker thread and uses raw sockets, so that it is not the
 * bottleneck.
 */

export type LoadOptions = {
  readonly port: number;
  readonly bodyBytes: number;
  readonly seconds: number;
  /**
   * Requests per second (open loop). If undefined, each client sends as soon as it has a response.
   */
  readonly rate: number | undefined;
  /** Maximum number of connections. Each has at most one request in flight. */
  readonly clientsMax: number;
  /** The value of X-Deadline-Ms. By default the header is omitted. */
  readonly deadlineMs?: number;
  /** In a closed loop, how long a client waits after a failed request. Defaults to 0. */
  readonly retryDelayMs?: number;
};
export type LoadStats = {
  readonly seconds: number;
  readonly sent: number;
  /** Requests skipped because all clients were busy. */
  readonly unsent: number;
  /** Successful responses within `seconds`, without those of the final drain. */
  readonly acceptedInTime: number;
  /** Response counts by HTTP status and error code. */
  readonly responses: Readonly<Record<string, number>>;
  /** Latency histograms with one bucket per millisecond. */
  readonly latenciesMs: Readonly<Record<ResponseKind, Uint32Array>>;
};
/** A client's first request is counted separately because it includes the time to connect. */
export type ResponseKind = 'accepted' | 'failed' | 'new connection';

const histogramMaxMs = 120_000;
/** A request without a response after this time counts as failed. */
const timeoutMs = 60_000;
const tickMs = 2;

class Client {
  readonly #socket: Socket;
  readonly #onResponse: (client: Client, outcome: string, latencyMs: number) => void;
  #received: Buffer = Buffer.alloc(0);
  sentAtMs: number | undefined;
  isClosed = false;
  responseCount = 0;

  constructor(
    port: number,
    onResponse: (client: Client, outcome: string, latencyMs: number) => void,
  ) {
    this.#onResponse = onResponse;
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.isClosed = true;
      this.#finishRequest('connection closed');
    });
  }

  send(request: Buffer): void {
    this.sentAtMs = performance.now();
    this.#socket.write(request);
  }

  close(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    const headBytes = this.#received.indexOf('\r\n\r\n') + 4;
    if (headBytes < 4) return;
    const head = this.#received.toString('latin1', 0, headBytes);
    const bodyBytes = Number(/\ncontent-length: (\d+)/i.exec(head)?.[1] ?? 0);
    if (this.#received.length < headBytes + bodyBytes) return;
    const status = head.slice(9, 12);
    const body = status === '200' ? '' : this.#received.toString('latin1', headBytes);
    this.#received = Buffer.alloc(0);
    if (head.includes('\nConnection: close')) this.isClosed = true;
    const code = /"code":"(\w+)"/.exec(body)?.[1];
    this.#finishRequest(code === undefined ? status : `${status} ${code}`);
  }

  #finishRequest(outcome: string): void {
    if (this.sentAtMs === undefined) return;
    const latencyMs = performance.now() - this.sentAtMs;
    this.sentAtMs = undefined;
    this.responseCount += 1;
    this.#onResponse(this, outcome, latencyMs);
  }
}

function buildRequest({ port, bodyBytes, deadlineMs }: LoadOptions): Buffer {
  const body = JSON.stringify([{ text: 'x'.repeat(bodyBytes) }]);
  const head = [
    'POST /put_all HTTP/1.1',
    `Host: 127.0.0.1:${port}`,
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
    ...(deadlineMs === undefined ? [] : [`X-Deadline-Ms: ${deadlineMs}`]),
  ];
  return Buffer.from(`${head.join('\r\n')}\r\n\r\n${body}`);
}

function run(options: LoadOptions, onFinished: (stats: LoadStats) => void): void {
  const { port, seconds, rate, clientsMax, retryDelayMs = 0 } = options;
  const request = buildRequest(options);
  const responses: Record<string, number> = {};
  const histograms: LoadStats['latenciesMs'] = {
    accepted: new Uint32Array(histogramMaxMs),
    failed: new Uint32Array(histogramMaxMs),
    'new connection': new Uint32Array(histogramMaxMs),
  };
  const clients = new Set<Client>();
  const idleClients: Client[] = [];
  const startedAtMs = performance.now();
  const isOver = (): boolean => performance.now() - startedAtMs > 1000 * seconds;
  let [sent, unsent, acceptedInTime] = [0, 0, 0];
  const onResponse = (client: Client, outcome: string, latencyMs: number): void => {
    responses[outcome] = (responses[outcome] ?? 0) + 1;
    const bucket = Math.min(histogramMaxMs - 1, Math.ceil(latencyMs));
    const kind = outcome === '200' ? 'accepted' : 'failed';
    if (kind === 'accepted' && !isOver()) acceptedInTime += 1;
    const histogram = histograms[client.responseCount === 1 ? 'new connection' : kind];
    histogram[bucket] = (histogram[bucket] ?? 0) + 1;
    if (kind === 'failed' && retryDelayMs > 0) setTimeout(reuse, retryDelayMs, client);
    else reuse(client);
  };
  const reuse = (client: Client): void => {
    if (client.isClosed) clients.delete(client);
    else idleClients.push(client);
    if (rate === undefined && !isOver()) send();
  };
  const send = (): void => {
    let client = idleClients.pop();
    for (; client?.isClosed === true; client = idleClients.pop()) clients.delete(client);
    if (client === undefined && clients.size < clientsMax) {
      client = new Client(port, onResponse);
      clients.add(client);
    }
    if (client === undefined) unsent += 1;
    else {
      sent += 1;
      client.send(request);
    }
  };
  if (rate === undefined) for (let index = 0; index < clientsMax; index += 1) send();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    for (const client of clients) {
      if (client.isClosed && client.sentAtMs === undefined) clients.delete(client);
      if (nowMs - (client.sentAtMs ?? nowMs) > timeoutMs) client.close();
    }
    const isBusy = [...clients].some(({ sentAtMs }) => sentAtMs !== undefined);
    if (!isOver() || isBusy) return;
    clearInterval(timer);
    clearInterval(pace);
    for (const client of clients) client.close();
    onFinished({ seconds, sent, unsent, acceptedInTime, responses, latenciesMs: histograms });
  }, 100);
  const pace = setInterval(() => {
    const dueMs = Math.min(1000 * seconds, performance.now() - startedAtMs);
    for (const due = ((rate ?? 0) * dueMs) / 1000; sent + unsent < due;) send();
  }, tickMs);
}

if (parentPort !== null) {
  const port = parentPort;
  run(workerData as LoadOptions, stats => port.postMessage(stats));
}
