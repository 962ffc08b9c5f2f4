import { createRequire } from 'node:module';
import type { Server, Socket } from 'node:net';
import { getSystemErrorName } from 'node:util';
import type Koffi from 'koffi';

/*
 * Passes file descriptors over a Unix socket (SCM_RIGHTS, see unix(7)). Node.js can do that only
 * between a parent and its child. The layout below is that of 64-bit, little-endian Linux.
 */

/** The kernel accepts 253 descriptors in one message. */
const descriptorsPerMessage = 250;
const headerBytes = 16;
const descriptorBytes = 4;
const socketLevel = 1;
const rightsType = 1;
const flags = { noSignal: 0x4000, closeOnExec: 0x40_00_00_00 };

type Call = (socket: number, control: Buffer, flags: number) => void;
let calls: { readonly send: Call; readonly receive: Call } | undefined;

export const getDescriptor = (socket: Socket | Server): number =>
  (socket as unknown as { readonly _handle: { readonly fd: number } })._handle.fd;

/** Throws if the platform does not support it, or if the socket is not ready. */
export function sendDescriptors(socket: Socket, descriptors: readonly number[]): void {
  calls ??= loadCalls();
  for (let start = 0; start < descriptors.length; start += descriptorsPerMessage) {
    const batch = descriptors.slice(start, start + descriptorsPerMessage);
    const control = Buffer.alloc(headerBytes + descriptorBytes * batch.length);
    control.writeUInt32LE(control.length, 0);
    control.writeInt32LE(socketLevel, 8);
    control.writeInt32LE(rightsType, 12);
    for (const [index, descriptor] of batch.entries())
      control.writeInt32LE(descriptor, headerBytes + descriptorBytes * index);
    calls.send(getDescriptor(socket), control, flags.noSignal);
  }
}

/** Receives descriptors that have been sent. Node.js must not read the socket, or it would drop them. */
export function receiveDescriptors(socket: Socket, count: number): number[] {
  calls ??= loadCalls();
  const descriptors: number[] = [];
  while (descriptors.length < count) {
    const control = Buffer.alloc(headerBytes + descriptorBytes * descriptorsPerMessage);
    calls.receive(getDescriptor(socket), control, flags.closeOnExec);
    for (let offset = headerBytes; offset < control.readUInt32LE(0); offset += descriptorBytes)
      descriptors.push(control.readInt32LE(offset));
  }
  return descriptors;
}

function loadCalls(): NonNullable<typeof calls> {
  const { platform, arch } = process;
  if (platform !== 'linux' || !['x64', 'arm64'].includes(arch))
    throw new Error(`sockets cannot be passed between processes on ${platform}-${arch}`);
  const koffi: typeof Koffi = createRequire(import.meta.url)('koffi');
  const message = koffi.struct({
    name: 'void *',
    nameBytes: 'uint32',
    vectors: koffi.pointer(koffi.struct({ base: 'void *', bytes: 'size_t' })),
    vectorCount: 'size_t',
    control: 'void *',
    controlBytes: 'size_t',
    flags: 'int',
  });
  const load = (name: string): Call => {
    const call = koffi.load(null).func(name, 'long', ['int', koffi.pointer(message), 'int']);
    return (socket, control, callFlags) => {
      // Descriptors travel with at least one byte of data.
      const data = { vectors: { base: Buffer.alloc(1), bytes: 1 }, vectorCount: 1 };
      const header = { name: null, nameBytes: 0, control, controlBytes: control.length, flags: 0 };
      const result = call(socket, { ...header, ...data }, callFlags);
      if (result === 0) throw new Error(`${name} failed: the peer has closed the socket`);
      if (result < 0) throw new Error(`${name} failed: ${getSystemErrorName(-koffi.errno())}`);
    };
  };
  return { send: load('sendmsg'), receive: load('recvmsg') };
}
