import { spawn } from 'node:child_process';
import { mkdtempSync, openSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFlags } from '../../src/cli/node-command.ts';
import { etcdFlags, etcdStatus } from '../fixtures/etcd.ts';
import type { ClusterBody } from '../fixtures/test-cluster.ts';
import { addressOf, inNetworkOf } from './laboratory.ts';

/** The Raft status that a server reports. */
export type Word = {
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
  words(): Promise<readonly Word[]>;
  /**
   * Sends one write for a client, and returns whether it was acknowledged before `signal` aborted.
   */
  put(client: number, signal: AbortSignal): Promise<boolean>;
};

/** The port on which servers listen for their peers. */
export const serverPort = 5000;

/** Larger than one packet, so that writes are affected when only large packets are dropped. */
const value = 'x'.repeat(2000);
const clientUrl = 'http://127.0.0.1:8000';

/** Starts a Gossip-Raft cluster. Its gateway can always reach all servers. */
export function startOurs(
  ids: readonly string[],
  firstPlace: number,
  logs: string,
  settings: object = {},
): System & { readonly url: string } {
  const folder = mkdtempSync(join(tmpdir(), 'cuts-'));
  const nodes = ids.map((id, place) => {
    return [id, { host: addressOf(firstPlace + place), port: serverPort }] as const;
  });
  const file = join(folder, 'cluster.json');
  const configuration = { nodes: Object.fromEntries(nodes), dataDirectory: 'data', ...settings };
  writeFileSync(file, JSON.stringify(configuration));
  const words = [...nodeFlags, 'dist/main.js'];
  for (const id of ids) {
    const server = [process.execPath, ...words, 'server', id, '--config', file];
    start(inNetworkOf(id, server), join(logs, id));
  }
  start([process.execPath, [...words, 'client', '--config', file]], join(logs, 'client'));
  const request = {
    ...{ method: 'POST', body: JSON.stringify([{ value }]) },
    headers: { 'x-gossip-raft': '1', 'content-type': 'application/json' },
  };
  return {
    ...{ ids, url: clientUrl },
    words: async () => {
      const answer = await fetch(`${clientUrl}/v1/cluster`);
      const { members } = (await answer.json()) as ClusterBody;
      return members
        .filter(({ reachable }) => reachable)
        .map(({ id, term, leader, role, applied_index: appliedIndex }) => ({
          ...{ id, term: term ?? 0, leader: leader ?? undefined, isLeader: role === 'leader' },
          appliedIndex: appliedIndex ?? 0,
        }));
    },
    put: (_, signal) => isDone(`${clientUrl}/put_all`, { ...request, signal }),
  };
}

/** Starts an etcd cluster. A client moves to the next server after a failed write. */
export function startEtcd(ids: readonly string[], firstPlace: number, logs: string): System {
  const folder = mkdtempSync(join(tmpdir(), 'cuts-'));
  const servers = ids.map((_, place) => {
    const url = `http://${addressOf(firstPlace + place)}`;
    return { clientUrl: `${url}:2379`, peerUrl: `${url}:2380` };
  });
  for (const [place, id] of ids.entries()) {
    const flags = etcdFlags(place, servers, join(folder, id));
    // Pre-vote is the default in newer versions. It keeps a rejoining server from causing an
    // election.
    start(inNetworkOf(id, ['etcd', ...flags, '--pre-vote']), join(logs, id));
  }
  const asked = new Map<number, number>();
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const request = {
    method: 'POST',
    body: JSON.stringify({ key: base64('cuts'), value: base64(value) }),
  };
  return {
    ids,
    words: async () => {
      const all = await Promise.all(servers.map(server => etcdStatus(server.clientUrl)));
      return all.flatMap((status, place) => {
        if (status === undefined) return [];
        const { header, leader, raftTerm, raftAppliedIndex } = status;
        return {
          ...{ id: ids[place] ?? '', term: Number(raftTerm), leader },
          ...{ isLeader: leader === header.member_id, appliedIndex: Number(raftAppliedIndex) },
        };
      });
    },
    put: async (client, signal) => {
      const place = asked.get(client) ?? client;
      const url = servers[place % servers.length]?.clientUrl;
      const isAcknowledged = await isDone(`${url}/v3/kv/put`, { ...request, signal });
      asked.set(client, isAcknowledged ? place : place + 1);
      return isAcknowledged;
    },
  };
}

/** Spawns a process that runs until the enclosing PID namespace exits. */
function start([program, words]: readonly [string, readonly string[]], log: string): void {
  const output = openSync(`${log}.log`, 'w');
  spawn(program, words, { stdio: ['ignore', output, output] });
}

async function isDone(url: string, request: RequestInit): Promise<boolean> {
  try {
    const answer = await fetch(url, request);
    await answer.arrayBuffer();
    return answer.ok;
  } catch {
    return false;
  }
}
