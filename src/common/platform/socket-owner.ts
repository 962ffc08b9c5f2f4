import { existsSync, readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { endianness } from 'node:os';
import { canonicalHost, unmapAddress } from '../addresses.ts';

/** The two ends of a TCP connection, as a Socket has them. */
export type ConnectionEnds = {
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
};

type SocketRow = {
  readonly local: string;
  readonly remote: string;
  readonly state: string;
  readonly uid: number;
  /** Whether a process holds the socket. For any other, the kernel may show the user ID 0. */
  readonly isHeld: boolean;
};

const establishedState = '01';
const listenState = '0A';
/** The kernel lists the sockets page by page, and can skip one if others close meanwhile. */
const readAttemptsMax = 3;

/**
 * Returns the user ID of the process at the remote end of a connection within this machine, or
 * undefined if no process holds that end. Needs Linux.
 */
export function findRemoteUserId(ends: ConnectionEnds): number | undefined {
  const { localAddress, localPort, remoteAddress, remotePort } = ends;
  if (!localAddress || !localPort || !remoteAddress || !remotePort) return undefined;
  const [ownEnd, otherEnd] = [toKey(localAddress, localPort), toKey(remoteAddress, remotePort)];
  const isOtherEnd = ({ local, remote }: SocketRow): boolean =>
    local === otherEnd && remote === ownEnd;
  const [firstPath, secondPath] = listTables(remoteAddress);
  for (let attempt = 0; attempt < readAttemptsMax; attempt += 1) {
    const rows = readSockets(firstPath, remotePort);
    if (!rows.some(row => row.isHeld && isOtherEnd(row)))
      rows.push(...readSockets(secondPath, remotePort));
    const row = rows.find(isOtherEnd);
    if (row === undefined) continue;
    if (row.isHeld) return row.uid;
    if (row.state !== establishedState) return undefined;
    // Until it is accepted, a connection belongs to the owner of the port.
    const owners = new Set(rows.filter(({ state }) => state === listenState).map(({ uid }) => uid));
    return owners.size === 1 ? [...owners][0] : undefined;
  }
  return undefined;
}

/** A table takes about 10 ms to read, so that of the address's family comes first. */
const listTables = (address: string): readonly [string, string] =>
  isIPv4(unmapAddress(address))
    ? ['/proc/net/tcp', '/proc/net/tcp6']
    : ['/proc/net/tcp6', '/proc/net/tcp'];

/** Lists the TCP sockets with a local port. See proc_net_tcp in the kernel's documentation. */
function readSockets(path: string, port: number): SocketRow[] {
  if (!existsSync(path)) return [];
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync(path, 'latin1')
    .split('\n')
    .filter(line => line.includes(`${suffix} `))
    .flatMap(line => {
      const [, local = '', remote = '', state = '', , , , uid, , inode] = line.trim().split(/ +/);
      if (!local.endsWith(suffix)) return [];
      const ends = { local: parseEnd(local), remote: parseEnd(remote) };
      return { ...ends, state, uid: Number(uid), isHeld: inode !== '0' };
    });
}

/** Parses `ADDRESS:PORT` in hexadecimal. The address consists of 32-bit words in host order. */
function parseEnd(text: string): string {
  const [address = '', port = ''] = text.split(':');
  const bytes = Buffer.from(address, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const host =
    bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').replaceAll(/.{4}(?!$)/g, '$&:');
  return toKey(host, Number.parseInt(port, 16));
}

const toKey = (host: string, port: number): string =>
  `${unmapAddress(canonicalHost(host))} ${port}`;
