import { constants, openSync, write, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { join } from 'node:path';
import {
  Client,
  type ClientDuplexStream,
  credentials,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
} from '@grpc/grpc-js';

/*
 * The floor: the least that a replicated write costs on our stack. The leader sends each batch of
 * request bodies to its followers on grpc-js streams, every process stores it with one O_DSYNC
 * write, and the leader responds once it and one follower have done so. There are no elections,
 * sessions, gossip or state machines, and requests are not parsed.
 *
 *     floor-server.js follower DIRECTORY PORT
 *     floor-server.js leader DIRECTORY HTTP_PORT GRPC_PORT FOLLOWER_PORT...
 */

const host = '127.0.0.1';
const logBytes = 64 * 1024 * 1024;
const batchNumberBytes = 4;
const replicatePath = '/floor.Floor/Replicate';
/** A gRPC frame that holds an empty message, which is a valid `PutResponse`. */
const emptyFrame = Buffer.alloc(5);

type Request = { readonly body: Buffer; respond(): void };
type Batch = { readonly requests: readonly Request[]; isStored: boolean; isReplicated: boolean };

const identity = (bytes: Buffer): Buffer => bytes;

/** A preallocated file that is overwritten in a circle. */
class Log {
  readonly #descriptor: number;
  #offset = 0;

  constructor(path: string) {
    writeFileSync(path, Buffer.alloc(logBytes), { flush: true });
    this.#descriptor = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
  }

  append(bytes: Buffer, onDurable: () => void): void {
    if (this.#offset + bytes.length > logBytes) this.#offset = 0;
    write(this.#descriptor, bytes, 0, bytes.length, this.#offset, error => {
      if (error) throw error;
      onDurable();
    });
    this.#offset += bytes.length;
  }
}

/** Replicates one batch at a time. Requests that arrive meanwhile form the next. */
class Leader {
  readonly #log: Log;
  readonly #streams: readonly ClientDuplexStream<Buffer, Buffer>[];
  #waiting: Request[] = [];
  #batch: Batch | undefined;
  #batchNumber = 0;

  constructor(log: Log, followerPorts: readonly number[]) {
    this.#log = log;
    this.#streams = followerPorts.map(port =>
      new Client(`${host}:${port}`, credentials.createInsecure())
        .makeBidiStreamRequest(replicatePath, identity, identity)
        .on('data', (ack: Buffer) => this.#onAck(ack.readUInt32LE())),
    );
  }

  /** Reads a request's body, and calls `respond` once it is on two disks. */
  accept(request: NodeJS.ReadableStream, respond: () => void): void {
    const chunks: Buffer[] = [];
    request.on('data', chunk => chunks.push(chunk));
    request.on('end', () => {
      this.#waiting.push({ body: Buffer.concat(chunks), respond });
      this.#sendBatch();
    });
  }

  #sendBatch(): void {
    if (this.#batch !== undefined || this.#waiting.length === 0) return;
    const batch = { requests: this.#waiting, isStored: false, isReplicated: false };
    this.#batch = batch;
    this.#waiting = [];
    this.#batchNumber += 1;
    const bodies = batch.requests.map(({ body }) => body);
    const bytes = Buffer.concat([Buffer.alloc(batchNumberBytes), ...bodies]);
    bytes.writeUInt32LE(this.#batchNumber);
    for (const stream of this.#streams) stream.write(bytes);
    this.#log.append(bytes, () => {
      batch.isStored = true;
      this.#respondIfCommitted(batch);
    });
  }

  #onAck(batchNumber: number): void {
    if (this.#batch === undefined || batchNumber !== this.#batchNumber) return;
    this.#batch.isReplicated = true;
    this.#respondIfCommitted(this.#batch);
  }

  #respondIfCommitted({ requests, isStored, isReplicated }: Batch): void {
    if (!(isStored && isReplicated)) return;
    for (const request of requests) request.respond();
    this.#batch = undefined;
    this.#sendBatch();
  }
}

const reportReady = (): void => void process.stdout.write('ready\n');

function runFollower(log: Log, port: number): void {
  const server = new Server();
  const replicate = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    call.on('data', (bytes: Buffer) =>
      log.append(bytes, () => call.write(bytes.subarray(0, batchNumberBytes))),
    );
  };
  server.register(replicatePath, replicate, identity, identity, 'bidi');
  server.bindAsync(`${host}:${port}`, ServerCredentials.createInsecure(), error => {
    if (error) throw error;
    reportReady();
  });
}

/** Treats every HTTP request and every unary gRPC call as a write. */
function runLeader(leader: Leader, httpPort: number, grpcPort: number): void {
  const http = createServer((request, response) =>
    leader.accept(request, () => response.end('{}')),
  );
  const grpc = createHttp2Server().on('stream', (stream: ServerHttp2Stream) =>
    leader.accept(stream, () => {
      const headers = { ':status': 200, 'content-type': 'application/grpc' };
      stream.respond(headers, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).end(emptyFrame);
    }),
  );
  http.listen(httpPort, host, () => grpc.listen(grpcPort, host, reportReady));
}

const [, , role, directory = '', ...ports] = process.argv;
const [port = 0, grpcPort = 0, ...followerPorts] = ports.map(Number);
const log = new Log(join(directory, `${port}.log`));
if (role === 'leader') runLeader(new Leader(log, followerPorts), port, grpcPort);
else runFollower(log, port);
