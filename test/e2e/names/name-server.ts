import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { ExecutionContext } from 'ava';

/** Without `isKnown`, the name does not exist. Otherwise its address is 127.0.0.1. */
type Answer = { readonly isKnown: boolean; readonly delayMs: number };

const headerBytes = 12;
const addressType = 1;
/** A pointer to the question's name, type A, class IN, a TTL of 0 and four bytes (RFC 1035, 4.1.3). */
const loopbackRecord = Buffer.from('c00c000100010000000000047f000001', 'hex');

/** Serves DNS on 127.0.0.1:53, which needs a network namespace. */
export async function startNameServer(t: ExecutionContext, answer: (name: string) => Answer) {
  const timers: NodeJS.Timeout[] = [];
  const socket = createSocket('udp4', (query, { port, address }) => {
    const nameEnd = query.indexOf(0, headerBytes);
    const name = query.toString('latin1', headerBytes + 1, nameEnd).replaceAll(/\W/g, '.');
    const { isKnown, delayMs } = answer(name);
    const records =
      isKnown && query.readUInt16BE(nameEnd + 1) === addressType ? [loopbackRecord] : [];
    const reply = Buffer.concat([query.subarray(0, nameEnd + 5), ...records]);
    reply.writeUInt16BE(isKnown ? 0x8580 : 0x8583, 2);
    reply.writeUInt16BE(records.length, 6);
    timers.push(setTimeout(() => socket.send(reply, port, address), delayMs));
  });
  t.teardown(async () => {
    for (const timer of timers) clearTimeout(timer);
    await once(socket.close(), 'close');
  });
  await once(socket.bind(53, '127.0.0.1'), 'listening');
}
