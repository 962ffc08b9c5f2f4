import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { TestCluster } from '../fixtures/test-cluster.ts';

/* Process statistics read from the operating system, so all systems are measured the same way. */

/** Returns anonymous resident memory, which excludes mapped files such as etcd's database. */
export function residentMiB(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/RssAnon:\s+(\d+)/.exec(status)?.[1]) / 1024;
}

/** Returns the resident memory of a server or the gateway, in MiB. */
export const processMemoryMiB = (cluster: TestCluster, id: string): number =>
  residentMiB(cluster.process(id).pid ?? 0);

type Socket = {
  readonly local: string;
  readonly remote: string;
  readonly pid: number;
  readonly bytesSent: number;
};

/**
 * Returns the bytes that process `from` has sent to the processes `to` over currently open
 * connections, or NaN if `ss` is not available.
 */
export function bytesSent(from: number, to: ReadonlySet<number>): number {
  return (
    listConnections(from, to)?.reduce((sum, socket) => sum + socket.bytesSent, 0) ?? Number.NaN
  );
}

/**
 * Returns a function that gives the bytes that `from` has sent to `to` since this call. Unlike a
 * difference of `bytesSent`, it does not subtract the history of a connection that has closed.
 */
export function startCountingBytes(from: number, to: ReadonlySet<number>): () => number {
  const getKey = ({ local, remote }: Socket): string => `${local} ${remote}`;
  const before = new Map(
    listConnections(from, to)?.map(socket => [getKey(socket), socket.bytesSent]),
  );
  const getGrowth = (socket: Socket): number =>
    socket.bytesSent - (before.get(getKey(socket)) ?? 0);
  return () =>
    listConnections(from, to)?.reduce((sum, socket) => sum + getGrowth(socket), 0) ?? Number.NaN;
}

function listConnections(from: number, to: ReadonlySet<number>): readonly Socket[] | undefined {
  const { status, stdout } = spawnSync('ss', ['-tinHOp', 'state', 'established'], {
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
  });
  if (status !== 0) return undefined;
  const sockets = stdout.split('\n').flatMap(parseSocket);
  const owners = new Map(sockets.map(({ local, pid }) => [local, pid]));
  return sockets.filter(({ pid, remote }) => pid === from && to.has(owners.get(remote) ?? 0));
}

/** Parses a line of `ss` output, normalising `[::ffff:127.0.0.1]:80` to `127.0.0.1:80`. */
function parseSocket(line: string): Socket[] {
  const [, , local = '', remote = ''] = line.replaceAll(/\[::ffff:([\d.]+)\]/g, '$1').split(/\s+/);
  const pid = /pid=(\d+)/.exec(line)?.[1];
  if (pid === undefined) return [];
  return [
    { local, remote, pid: Number(pid), bytesSent: Number(/bytes_sent:(\d+)/.exec(line)?.[1] ?? 0) },
  ];
}
