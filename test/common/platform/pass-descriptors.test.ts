import { once } from 'node:events';
import { closeSync, fstatSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  receiveDescriptors,
  sendDescriptors,
} from '../../../src/common/platform/pass-descriptors.ts';
import { connectInFolder, listenInFolder } from '../../../src/common/platform/unix-socket.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';

const test = testOnLinux('its layout of socket messages');

test('more descriptors than one message holds arrive in order, through a socket with a long path', async t => {
  const root = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const folder = join(root, 'x'.repeat(200));
  mkdirSync(folder);
  const server = createServer({ pauseOnConnect: true });
  await listenInFolder(server, { folder, name: 'socket', mode: 0o600 });
  const [[receiver], sender] = await Promise.all([
    once(server, 'connection'),
    connectInFolder(folder, 'socket'),
  ]);
  const files = [openSync(root, 'r'), openSync(folder, 'r')];
  const sent = Array.from({ length: 501 }, (_, index) => files[Number(index % 7 === 0)] ?? 0);
  sendDescriptors(sender, sent);
  const received = receiveDescriptors(receiver, sent.length);
  const identify = (descriptor: number): number => fstatSync(descriptor).ino;
  t.deepEqual(received.map(identify), sent.map(identify));
  t.throws(() => receiveDescriptors(receiver, 1), { message: 'recvmsg failed: EAGAIN' });
  // A worker thread warns about each descriptor that it closes but has not opened.
  process.removeAllListeners('warning');
  for (const descriptor of [...files, ...received]) closeSync(descriptor);
  for (const socket of [sender, receiver]) socket.destroy();
  server.close();
});
