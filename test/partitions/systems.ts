import { spawn } from 'node:child_process';
import { mkdtempSync, openSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFlags } from '../../src/launcher/node-command.ts';
import { createClient } from '../../src/sdk/client.ts';
import { etcdFlags, etcdStatus } from '../fixtures/etcd.ts';
import type { ClusterBody } from '../fixtures/test-cluster.ts';
import { inNamespace, serverAddress } from './network.ts';

/** The Raft status that a server reports. */
export type ServerStatus = {
  readonly id: string;
  readonly term: number;
  /** The leader known to this server, in the system's own ID format. */
  readonly leader: string | undefined;
  readonly isLeader: boolean;
  readonly appliedIndex: number;
};

/** A cluster under test, running in the virtual network. */
export type System = {
  readonly ids: readonly string[];
  /** Returns the status of each server that responds. */
  statuses(): Promise<readonly ServerStatus[]>;
  /**
   * Sends one write to a client's own server, and returns whether it was acknowledged in time.
   */
  put(client: number, signal: AbortSignal): Promise<boolean>;
  /** Takes a lock for a client, and resolves to a signal that aborts when the lock is lost. */
  holdLock?(client: number): Promise<AbortSignal>;
};

/** The port on which servers listen for their peers. */
export const serverPort = 5000;

/** Larger than one packet, so that writes are affected when only large packets are dropped. */
const value = 'x'.repeat(2000);
const httpFlags = ['--http', '8000', '--host', '0.0.0.0'];
const clientUrl = 'http://127.0.0.1:8000';

/** Starts a Gossip-Raft cluster. Each server has a gateway, and a standalone one observes them all. */
export function startGossipRaft(
  ids: readonly string[],
  firstIndex: number,
  logs: string,
  settings: object = {},
): System & { readonly url: string } {
  const folder = mkdtempSync(join(tmpdir(), 'cuts-'));
  const nodes = ids.map((id, index) => {
    return [id, { host: serverAddress(firstIndex + index), port: serverPort }] as const;
  });
  const file = join(folder, 'cluster.json');
  const configuration = {
    nodes: Object.fromEntries(nodes),
    dataDirectory: 'data',
    security: { mode: 'off' },
    ...settings,
  };
  writeFileSync(file, JSON.stringify(configuration));
  const args = [...nodeFlags, 'dist/main.js'];
  for (const id of ids) {
    const server = [process.execPath, ...args, 'server', id, '--config', file, ...httpFlags];
    start(inNamespace(id, server), join(logs, id));
  }
  start([process.execPath, [...args, 'client', '--config', file]], join(logs, 'client'));
  const getUrl = (client: number) => `http://${serverAddress(firstIndex + client)}:8000`;
  const request = {
    ...{ method: 'POST', body: JSON.stringify([{ value }]) },
    headers: { 'x-gossip-raft': '1', 'content-type': 'application/json' },
  };
  return {
    ...{ ids, url: clientUrl },
    statuses: async () => {
      const response = await fetch(`${clientUrl}/v1/cluster`);
      const { members } = (await response.json()) as ClusterBody;
      return members
        .filter(({ reachable }) => reachable)
        .map(({ id, term, leader, role, applied_index: appliedIndex }) => ({
          ...{ id, term: term ?? 0, leader: leader ?? undefined, isLeader: role === 'leader' },
          appliedIndex: appliedIndex ?? 0,
        }));
    },
    put: (client, signal) => tryFetch(`${getUrl(client)}/put_all`, { ...request, signal }),
    holdLock: client =>
      new Promise((resolve, reject) => {
        const hold = ({ signal }: { signal: AbortSignal }) => new Promise(() => resolve(signal));
        createClient({ endpoints: [getUrl(client)] })
          .lock(`client-${client}`, hold)
          .catch(reject);
      }),
  };
}

/** Starts an etcd cluster. */
export function startEtcd(ids: readonly string[], firstIndex: number, logs: string): System {
  const folder = mkdtempSync(join(tmpdir(), 'cuts-'));
  const servers = ids.map((_, index) => {
    const url = `http://${serverAddress(firstIndex + index)}`;
    return { clientUrl: `${url}:2379`, peerUrl: `${url}:2380` };
  });
  for (const [index, id] of ids.entries()) {
    const flags = etcdFlags(index, servers, join(folder, id));
    start(inNamespace(id, ['etcd', ...flags]), join(logs, id));
  }
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const request = {
    method: 'POST',
    body: JSON.stringify({ key: base64('cuts'), value: base64(value) }),
  };
  return {
    ids,
    statuses: async () => {
      const statuses = await Promise.all(servers.map(server => etcdStatus(server.clientUrl)));
      return statuses.flatMap((status, index) => {
        if (status === undefined) return [];
        const { header, leader, raftTerm, raftAppliedIndex } = status;
        return {
          ...{ id: ids[index] ?? '', term: Number(raftTerm), leader },
          ...{ isLeader: leader === header.member_id, appliedIndex: Number(raftAppliedIndex) },
        };
      });
    },
    put: (client, signal) =>
      tryFetch(`${servers[client]?.clientUrl}/v3/kv/put`, { ...request, signal }),
  };
}

/** Spawns a process that runs until the enclosing PID namespace exits. */
function start([program, args]: readonly [string, readonly string[]], log: string): void {
  const output = openSync(`${log}.log`, 'w');
  spawn(program, args, { stdio: ['ignore', output, output] });
}

async function tryFetch(url: string, request: RequestInit): Promise<boolean> {
  try {
    const response = await fetch(url, request);
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}
