import { readFile } from 'node:fs/promises';
import type { Protocol } from '../proxy/port-forwarders.ts';

/* Finds the ports that a container listens on, in the socket tables of Linux. See proc_net(5). */

export type PortsByProtocol = Readonly<Record<Protocol, readonly number[]>>;

/** The most ports per container and protocol that other services can reach. The lowest are kept. */
export const portsMax = 1000;
/** The state of a listening TCP socket, and of a UDP socket without a fixed peer. */
const listeningState = { tcp: '0A', udp: '07' } as const;
/** Linux gives ports from this one up to UDP clients, whose sockets look like those of servers. */
const ephemeralPortMin = 32_768;
/** 127.0.0.0/8, also mapped to IPv6, and ::1, as little-endian machines print them. */
const loopbackPattern = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;

/** Lists the listening ports in a socket table, except those on a loopback address. */
export function parseSocketTable(table: string, protocol: Protocol): number[] {
  return table.split('\n').flatMap(line => {
    const [, localAddress = '', , state] = line.trim().split(/\s+/, 4);
    const [host = '', port = ''] = localAddress.split(':');
    const isReachable = state === listeningState[protocol] && !loopbackPattern.test(host);
    return isReachable ? [Number.parseInt(port, 16)] : [];
  });
}

/** Reads the ports of a process's network namespace. Finds none if the process has exited. */
export async function readListeningPorts(
  pid: number,
  declaredUdpPorts: readonly number[],
): Promise<PortsByProtocol> {
  const read = async (protocol: Protocol): Promise<number[]> => {
    const tables = await Promise.all([readTable(pid, protocol), readTable(pid, `${protocol}6`)]);
    const ports = new Set(parseSocketTable(tables.join('\n'), protocol));
    return [...ports].sort((a, b) => a - b);
  };
  const [tcp, udp] = await Promise.all([read('tcp'), read('udp')]);
  const udpServerPorts = udp.filter(
    port => port < ephemeralPortMin || declaredUdpPorts.includes(port),
  );
  return { tcp: tcp.slice(0, portsMax), udp: udpServerPorts.slice(0, portsMax) };
}

/**
 * Whether the process has the IP address. It does not if the engine numbers processes differently
 * from the agent, or if /proc hides it.
 */
export async function hasAddress(pid: number, ip: string): Promise<boolean> {
  return (await readTable(pid, 'fib_trie')).includes(`-- ${ip}\n`);
}

async function readTable(pid: number, name: string): Promise<string> {
  try {
    return await readFile(`/proc/${pid}/net/${name}`, 'latin1');
  } catch (error) {
    // The process has exited, is hidden, or has no IPv6.
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(code)) return '';
    throw error;
  }
}
