import type { ChildProcess } from 'node:child_process';
import { setTimeout as wait } from 'node:timers/promises';
import { type Client, createClient } from '../../../src/sdk/client.ts';
import { identityFiles } from '../../../src/security/tls-files.ts';
import { EtcdServers } from '../../fixtures/etcd-servers.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { type FetchOptions, fetchWithCa, TestSecurity } from '../../fixtures/test-security.ts';
import { until } from '../../fixtures/until.ts';
import { createTempDirectory } from '../queue-targets.ts';

export const indexes = [0, 1, 2];

/** Three servers, which have not been started. A failed request rejects. */
export type System = {
  start(index: number): ChildProcess;
  /** Writes through a server, and returns the term. */
  write(index: number): Promise<number>;
  /** From now on, `write` survives the loss of its server, as it would in an application. */
  enableFailover(): Promise<void>;
  putKeys(keys: readonly string[]): Promise<unknown>;
  /** Whether an operator would go on to the next server. */
  isReady(index: number): Promise<boolean>;
  isLeader(index: number): Promise<boolean>;
  readonly createClient?: () => Client;
};

type Fetch = (url: string, options: FetchOptions) => Promise<Response>;

const value = 'x'.repeat(100);
const requestTimeoutMs = 7000;
/** A follower of etcd holds a put that it has forwarded to a dead leader. */
const attemptTimeoutMs = 3000;

async function call<Body>(send: Fetch, url: string, body?: object): Promise<Body> {
  const response = await send(url, {
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
    headers: { 'content-type': 'application/json' },
    signal: AbortSignal.timeout(requestTimeoutMs),
  });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return (await response.json()) as Body;
}

async function createGossipRaft(scope: TeardownScope, hasTls: boolean): Promise<System> {
  const cluster = await TestCluster.create(scope, hasTls ? { security: 'require' } : {});
  const ports = await freePorts(indexes.length);
  const endpoints = ports.map(port => `${hasTls ? 'https' : 'http'}://127.0.0.1:${port}`);
  const send: Fetch = hasTls ? (url, options) => cluster.security.fetch(url, options) : fetch;
  const credentials = hasTls && { ca: cluster.security.ca, token: cluster.security.adminToken };
  const probe = (url?: string) => call<{ health: string; leader: string }>(send, `${url}/readyz`);
  let gateway: string | undefined;
  return {
    start: index => {
      cluster.extraFlags.set(`n${index}`, ['--http', String(ports[index])]);
      return cluster.startServer(`n${index}`);
    },
    write: async index =>
      (await call<{ term: number }>(send, `${gateway ?? endpoints[index]}/put_all`, [{ n: 1 }]))
        .term,
    enableFailover: async () => {
      cluster.startGateway();
      await cluster.leader();
      gateway = cluster.url;
    },
    putKeys: keys => {
      const then = keys.map(key => ({ op: 'put', key, value }));
      return call(send, `${endpoints[0]}/v1/txn`, { then });
    },
    isReady: async index => (await probe(endpoints[index])).health === 'GREEN',
    isLeader: async index => (await probe(endpoints[index])).leader === `n${index}`,
    createClient: () => createClient({ endpoints, ...credentials }),
  };
}

type EtcdReply = {
  header: { raft_term: string; member_id: string };
  leader?: string;
  health?: string;
};

async function createEtcd(scope: TeardownScope, hasTls: boolean): Promise<System> {
  const servers = await EtcdServers.create(indexes.length);
  scope.teardown(() => servers.stop());
  let send: Fetch = fetch;
  if (hasTls) {
    const { directory, ca } = await TestSecurity.create(createTempDirectory(scope), []);
    servers.tls = identityFiles(directory, { kind: 'gateway', name: 'gateway' });
    send = (url, options) => fetchWithCa(url, ca, options);
  }
  const ask = (index: number, path: string, body?: object): Promise<EtcdReply> =>
    call(send, `${servers.clientUrl(index % indexes.length)}${path}`, body);
  // The first leader of etcd has term 2.
  const put = async (index: number): Promise<number> =>
    Number(
      (await ask(index, '/v3/kv/put', { key: btoa('n'), value: btoa('1') })).header.raft_term,
    ) - 1;
  let failsOver = false;
  return {
    start: index => {
      servers.startServer(index);
      return servers.processes[index] as ChildProcess;
    },
    write: index => {
      let next = index;
      return failsOver
        ? until(
            'a put',
            () =>
              Promise.race([put(next++).catch(() => undefined), wait(attemptTimeoutMs, undefined)]),
            requestTimeoutMs,
          )
        : put(index);
    },
    enableFailover: async () => {
      failsOver = true;
    },
    putKeys: keys =>
      ask(0, '/v3/kv/txn', {
        success: keys.map(key => ({ requestPut: { key: btoa(key), value: btoa(value) } })),
      }),
    isReady: async index => (await ask(index, '/health')).health === 'true',
    isLeader: async index => {
      const { leader, header } = await ask(index, '/v3/maintenance/status', {});
      return leader === header.member_id;
    },
  };
}

export const systems = { 'gossip-raft': createGossipRaft, etcd: createEtcd };
