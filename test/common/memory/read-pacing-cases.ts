import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { connect, performServerHandshake } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { discardUpload, paceUpload } from '../../../src/common/memory/pace-upload.ts';
import {
  readBytesPerIteration,
  readPortionBytes,
} from '../../../src/common/scheduling/read-pacer.ts';
import { mebibyte } from '../../../src/common/types.ts';
import { paceConnection } from '../../../src/etcd/port/pace-connection.ts';
import type { Case } from '../../fixtures/cases.ts';
import { TestBudget } from './test-budget.ts';

const clientCount = 24;
const body = Buffer.alloc(2 * mebibyte);
/** A paused source still reads until its buffer is full. Without pacing, a turn reads 48 MiB. */
const turnMaxBytes = readBytesPerIteration + clientCount * 4 * readPortionBytes;

/** Runs the clients, and asserts that the server reads all of their bytes in short turns. */
async function assertPaced(server: Server, send: (port: number) => Promise<unknown>) {
  const sockets: { readonly bytesRead: number; destroy(): void }[] = [];
  server.on('connection', socket => sockets.push(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const clients = Promise.all(Array.from({ length: clientCount }, () => send(port)));
  let [totalBytes, largestBytes] = [0, 0];
  while (totalBytes < clientCount * body.length) {
    await Promise.race([nextTurn(), clients.then(() => nextTurn())]);
    const bytes = sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
    largestBytes = Math.max(largestBytes, bytes - totalBytes);
    totalBytes = bytes;
  }
  await clients;
  for (const socket of sockets) socket.destroy();
  server.close();
  assert.ok(largestBytes <= turnMaxBytes, `one turn read ${largestBytes} bytes`);
}

/** Serves all requests in one turn, once their bodies have filled the sockets' buffers. */
function createHttpServer(serve: (request: IncomingMessage, response: ServerResponse) => void) {
  const waiting: (() => void)[] = [];
  return createServer((request, response) => {
    if (waiting.push(() => serve(request, response)) < clientCount) return;
    for (const run of waiting) run();
  });
}

async function post(port: number): Promise<void> {
  const agent = new Agent({ keepAlive: true });
  const call = request({ host: '127.0.0.1', port, method: 'POST', agent }).end(body);
  await Promise.all([once(call, 'finish'), once(call, 'response')]);
  call.on('error', () => undefined);
}

export const readPacingCases: readonly Case[] = [
  {
    title: 'simultaneous HTTP uploads are read in short turns',
    run: () => {
      const test = new TestBudget();
      const server = createHttpServer((request, response) => {
        const holder = test.open('client', 'upload');
        paceUpload(request, holder, body.length);
        request.on('end', () => {
          holder.close();
          response.end();
        });
      });
      return assertPaced(server, post);
    },
  },
  {
    title: 'of many similar uploads the oldest finish first, and a short one passes them',
    run: async () => {
      const test = new TestBudget();
      const chunk = Buffer.alloc(readPortionBytes);
      let readCount = 0;
      const upload = async (chunkCount: number) => {
        const source = Readable.from(new Array(chunkCount).fill(chunk));
        const holder = test.open('client', 'upload');
        // Only the order is under test, so the budget must not hold anything back.
        holder.close();
        const { wasDelayed } = paceUpload(source, holder, chunkCount * chunk.length);
        source.on('data', () => {
          readCount += 1;
        });
        await once(source, 'end');
        return { readShare: readCount / (300 * 32), wasDelayed: wasDelayed() };
      };
      const uploads = Array.from({ length: 300 }, () => upload(32));
      const short = await upload(2);
      const results = await Promise.all(uploads);
      assert.ok(short.readShare < 0.1, `${short.readShare}`);
      assert.ok(results.slice(0, 10).every(({ readShare }) => readShare < 0.25));
      assert.equal(results.at(-1)?.wasDelayed, true);
    },
  },
  {
    title: 'the bodies of refused HTTP requests are discarded in short turns',
    run: () => {
      const server = createHttpServer((request, response) => {
        discardUpload(request);
        response.writeHead(429).end();
      });
      return assertPaced(server, post);
    },
  },
  {
    title: 'large requests on many HTTP/2 connections are read in short turns',
    run: () => {
      const openWindows: (() => void)[] = [];
      const server = createTcpServer(socket => {
        const settings = { initialWindowSize: 2 * body.length };
        const session = performServerHandshake(socket, { settings }).on('error', () => undefined);
        const countBytes = paceConnection(socket);
        session.on('stream', stream => {
          stream.on('data', ({ length }) => countBytes(length));
          stream.on('end', () => stream.respond({}, { endStream: true }));
          if (openWindows.push(() => session.setLocalWindowSize(2 * body.length)) < clientCount)
            return;
          for (const open of openWindows) open();
        });
      });
      return assertPaced(server, async port => {
        const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined);
        await once(session.request({ ':method': 'POST' }).end(body), 'response');
        session.close();
      });
    },
  },
];
