import { connect, type Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

/*
 * An HTTP load generator. It runs in a worker thread and uses raw sockets, so that it is not the
 * bottleneck.
 */

export type Order = {
  readonly port: number;
  readonly bodyBytes: number;
  readonly seconds: number;
  /**
   * Requests per second (open loop). If undefined, each client sends as soon as it has a response.
   */
  readonly rate: number | undefined;
  /** Maximum number of connections. Each has at most one request in flight. */
  readonly clientsMax: number;
};
export type Tally = {
  readonly seconds: number;
  readonly sent: number;
  /** Requests skipped because all clients were busy. */
  readonly unsent: number;
  /** Response counts by HTTP status and error code. */
  readonly answers: Readonly<Record<string, number>>;
  /** Latency histograms with one bucket per millisecond. */
  readonly tookMs: Readonly<Record<Kind, Uint32Array>>;
};
/** A client's first request is counted separately because it includes the time to connect. */
export type Kind = 'accepted' | 'accepted, new connection' | 'failed';

const longestMs = 120_000;
/** A request without a response after this time counts as failed. */
const patienceMs = 60_000;
const turnMs = 2;

class Client {
  readonly #socket: Socket;
  readonly #done: (client: Client, answer: string, tookMs: number) => void;
  #heard: Buffer = Buffer.alloc(0);
  sentAtMs: number | undefined;
  isOver = false;
  answers = 0;

  constructor(port: number, done: (client: Client, answer: string, tookMs: number) => void) {
    this.#done = done;
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('data', chunk => this.#hear(chunk));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      this.isOver = true;
      this.#answered('connection closed');
    });
  }

  send(request: Buffer): void {
    this.sentAtMs = performance.now();
    this.#socket.write(request);
  }

  leave(): void {
    this.#socket.destroy();
  }

  #hear(chunk: Buffer): void {
    this.#heard = this.#heard.length === 0 ? chunk : Buffer.concat([this.#heard, chunk]);
    const headBytes = this.#heard.indexOf('\r\n\r\n') + 4;
    if (headBytes < 4) return;
    const head = this.#heard.toString('latin1', 0, headBytes);
    const bodyBytes = Number(/\ncontent-length: (\d+)/i.exec(head)?.[1] ?? 0);
    if (this.#heard.length < headBytes + bodyBytes) return;
    const status = head.slice(9, 12);
    const body = status === '200' ? '' : this.#heard.toString('latin1', headBytes);
    this.#heard = Buffer.alloc(0);
    const code = /"code":"(\w+)"/.exec(body)?.[1];
    this.#answered(code === undefined ? status : `${status} ${code}`);
  }

  #answered(answer: string): void {
    if (this.sentAtMs === undefined) return;
    const tookMs = performance.now() - this.sentAtMs;
    this.sentAtMs = undefined;
    this.answers += 1;
    this.#done(this, answer, tookMs);
  }
}

function requestOf({ port, bodyBytes }: Order): Buffer {
  const body = JSON.stringify([{ text: 'x'.repeat(bodyBytes) }]);
  const head = [
    'POST /put_all HTTP/1.1',
    `Host: 127.0.0.1:${port}`,
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
  ];
  return Buffer.from(`${head.join('\r\n')}\r\n\r\n${body}`);
}

function run(order: Order, tell: (tally: Tally) => void): void {
  const { port, seconds, rate, clientsMax } = order;
  const request = requestOf(order);
  const answers: Record<string, number> = {};
  const times: Tally['tookMs'] = {
    accepted: new Uint32Array(longestMs),
    'accepted, new connection': new Uint32Array(longestMs),
    failed: new Uint32Array(longestMs),
  };
  const clients = new Set<Client>();
  const idle: Client[] = [];
  const startedAtMs = performance.now();
  const isOver = (): boolean => performance.now() - startedAtMs > 1000 * seconds;
  let [sent, unsent] = [0, 0];
  const done = (client: Client, answer: string, tookMs: number): void => {
    answers[answer] = (answers[answer] ?? 0) + 1;
    const place = Math.min(longestMs - 1, Math.ceil(tookMs));
    const kind = client.answers === 1 ? 'accepted, new connection' : 'accepted';
    const among = times[answer === '200' ? kind : 'failed'];
    among[place] = (among[place] ?? 0) + 1;
    if (client.isOver) clients.delete(client);
    else idle.push(client);
    if (rate === undefined && !isOver()) send();
  };
  const send = (): void => {
    let client = idle.pop();
    while (client?.isOver === true) client = idle.pop();
    if (client === undefined && clients.size < clientsMax) {
      client = new Client(port, done);
      clients.add(client);
    }
    if (client === undefined) unsent += 1;
    else {
      sent += 1;
      client.send(request);
    }
  };
  if (rate === undefined) for (let one = 0; one < clientsMax; one += 1) send();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    for (const client of clients) {
      if (client.isOver && client.sentAtMs === undefined) clients.delete(client);
      if (nowMs - (client.sentAtMs ?? nowMs) > patienceMs) client.leave();
    }
    const isBusy = [...clients].some(({ sentAtMs }) => sentAtMs !== undefined);
    if (!isOver() || isBusy) return;
    clearInterval(timer);
    clearInterval(pace);
    for (const client of clients) client.leave();
    tell({ seconds, sent, unsent, answers, tookMs: times });
  }, 100);
  const pace = setInterval(() => {
    const dueMs = Math.min(1000 * seconds, performance.now() - startedAtMs);
    for (const due = ((rate ?? 0) * dueMs) / 1000; sent + unsent < due; ) send();
  }, turnMs);
}

if (parentPort !== null) {
  const port = parentPort;
  run(workerData as Order, tally => port.postMessage(tally));
}
