import { readFile } from 'node:fs/promises';

export type Ports = {
  readonly localPort?: number | undefined;
  readonly remotePort?: number | undefined;
};
/** Returns the bytes that the kernel holds for a connection until its peer accepts them. */
export type SendQueues = (connection: Ports) => number;

const tables = ['/proc/self/net/tcp', '/proc/self/net/tcp6'];
/** Matches the ports and the send queue of an established connection whose queue is not empty. */
const rowPattern = /:(\w{4}) \w+:(\w{4}) 01 (?!0{8})(\w{8}):/g;
const portCount = 65_536;

/**
 * Reads the TCP send queues on Linux; elsewhere they appear empty. Linux reports a socket as
 * writable only once a third of its buffer is free, so a client can read a megabyte before any
 * write completes.
 */
export async function readSendQueues(): Promise<SendQueues> {
  const texts = await Promise.all(tables.map(path => readFile(path, 'latin1').catch(() => '')));
  return parseSendQueues(texts.join(''));
}

/** Connections with the same two ports are added up, so each gets credit for the other's progress. */
export function parseSendQueues(table: string): SendQueues {
  const bytesByPorts = new Map<number, number>();
  for (const [, local, remote, bytes] of table.matchAll(rowPattern)) {
    const ports = Number(`0x${local}${remote}`);
    bytesByPorts.set(ports, (bytesByPorts.get(ports) ?? 0) + Number(`0x${bytes}`));
  }
  return ({ localPort = 0, remotePort = 0 }) =>
    bytesByPorts.get(localPort * portCount + remotePort) ?? 0;
}
