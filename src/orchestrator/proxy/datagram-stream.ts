import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { Duplex } from 'node:stream';
import type { Endpoint } from '../../common/addresses.ts';

/* A datagram stream carries UDP over a byte stream. Each datagram follows its 16-bit length. */

const headerBytes = 2;
/** Datagrams are dropped while this much is waiting for a slow stream. */
export const backlogMaxBytes = 256 * 1024;

export function frameDatagram(datagram: Buffer): Buffer {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt16BE(datagram.length);
  return Buffer.concat([header, datagram]);
}

/** Returns a function that takes the chunks of a datagram stream and emits whole datagrams. */
export function createDatagramParser(emit: (datagram: Buffer) => void): (chunk: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return chunk => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= headerBytes) {
      const end = headerBytes + rest.readUInt16BE();
      if (rest.length < end) return;
      emit(rest.subarray(headerBytes, end));
      rest = rest.subarray(end);
    }
  };
}

export const createUdpSocket = (host: string): Socket =>
  createSocket(isIPv6(host) ? 'udp6' : 'udp4');

/** Opens a datagram stream to a UDP port. The stream fails if the port refuses a datagram. */
export async function openDatagramStream({ host, port }: Endpoint): Promise<Duplex> {
  const socket = createUdpSocket(host);
  socket.connect(port, host);
  await once(socket, 'connect').catch(error => {
    socket.close();
    throw error;
  });
  const parse = createDatagramParser(datagram => socket.send(datagram, () => undefined));
  const stream = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _, done) => {
      parse(chunk);
      done();
    },
    destroy: (error, done) => socket.close(() => done(error)),
  });
  socket.on('error', () => stream.destroy());
  socket.on('message', datagram => {
    if (stream.readableLength < backlogMaxBytes) stream.push(frameDatagram(datagram));
  });
  return stream;
}
