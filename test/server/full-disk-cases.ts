import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { mebibyte } from '../../src/common/types.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { InProcessCluster, ids } from '../corruption/in-process-cluster.ts';
import { fetchBullJob } from '../fixtures/bullmq-operations.ts';
import type { Case } from '../fixtures/cases.ts';
import { until } from '../fixtures/until.ts';

const totalBytes = 48 * mebibyte;
const writeAttemptsMax = 5;

type Response = { readonly status: number; readonly text: string };

/** A cluster whose servers see the free disk space that the test sets. */
class Fixture {
  readonly cluster: InProcessCluster;
  readonly freeBytes: Map<string, number>;

  constructor(cluster: InProcessCluster, freeBytes: Map<string, number>) {
    this.cluster = cluster;
    this.freeBytes = freeBytes;
  }

  /** Sends a request that must succeed, and returns its parsed response. */
  async call<Body>(method: string, path: string, body?: unknown): Promise<Body> {
    const { status, text } = await this.cluster.send(method, path, body);
    assert.ok(status < 300, `${method} ${path}: ${text}`);
    return JSON.parse(text || 'null');
  }

  /**
   * Sends a write that may be refused. The gateway resends a write after a leader change, and must
   * report a refusal of that second attempt as an unknown outcome. Such a write is repeated.
   */
  async write(method: string, path: string, body: unknown): Promise<Response> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.cluster.send(method, path, body);
      const wasResent = response.status === 504 && response.text.includes('the disk is too full');
      if (!wasResent || attempt === writeAttemptsMax) return response;
    }
  }

  async put(value = 'x'): Promise<Response> {
    return this.write('PUT', '/v1/kv/new', value);
  }

  async setFree(servers: readonly string[], bytes: number, reason: RegExp): Promise<void> {
    for (const id of servers) this.freeBytes.set(id, bytes);
    await until(`health to match ${reason}`, async () =>
      reason.test((await this.call<{ reason: string }>('GET', '/v1/cluster')).reason),
    );
  }

  async fill(servers: readonly string[]): Promise<void> {
    const causes = servers.map(id => `(?=.*the disk of ${id} is full)`);
    // Less than the reserve of 64 KiB, but more than the quarter of it at which claims pause.
    await this.setFree(servers, 20_000, new RegExp(causes.join('')));
  }

  async listFollowers(): Promise<string[]> {
    const { leader } = await this.call<{ leader: string }>('GET', '/v1/cluster');
    return ids.filter(id => id !== leader);
  }

  async expectStatus(status: number): Promise<void> {
    await until(`status ${status}`, async () => (await this.put()).status === status, 10_000);
  }
}

const fullDiskCase = (title: string, run: (fixture: Fixture) => Promise<void>): Case => ({
  title,
  async run() {
    const { getSpace } = nodeFileSystem;
    const freeBytes = new Map<string, number>();
    nodeFileSystem.getSpace = path => ({
      freeBytes: freeBytes.get(basename(path)) ?? totalBytes,
      totalBytes,
    });
    const cluster = await InProcessCluster.start({}, 'default');
    try {
      const fixture = new Fixture(cluster, freeBytes);
      await fixture.call('PUT', '/v1/kv/new', 1);
      await run(fixture);
    } finally {
      await cluster.stop();
      nodeFileSystem.getSpace = getSpace;
    }
  },
});

type Claim = { readonly jobs: readonly { readonly id: string; readonly token: number }[] };
const claim = (fixture: Fixture, waitMs = 0): Promise<Claim> =>
  fixture.call('POST', '/v1/jobs/claim', { worker: 'w', max: 2, waitMs });

async function finishWorkOnFullDisks(fixture: Fixture): Promise<void> {
  const call = fixture.call.bind(fixture);
  await call('POST', '/v1/jobs', [
    { type: 'a', payload: 1 },
    { type: 'b', payload: 1 },
  ]);
  const { lease } = await call<{ lease: number }>('POST', '/v1/leases', { ttlMs: 600_000 });
  const lock = { holder: 'h', ttl: 600 };
  const { token } = await call<{ token: number }>('POST', '/v1/locks/l/acquire', lock);
  await fixture.fill(ids);
  // A restart makes the gateway reconnect, and needs an election.
  for (const id of ids) await fixture.cluster.stopServer(id);
  for (const id of ids) assert.equal(await fixture.cluster.startServer(id), undefined);

  // Sent together, these share a batch, of which only the put may be rejected.
  const [refusal] = await Promise.all([fixture.put(), call('DELETE', '/v1/kv/new')]);
  assert.match(refusal.text, /"code":"diskFull".*"outcome":"rejected"/);
  assert.equal((await fixture.write('POST', '/put_all', [{}])).status, 507);
  const mixed = JSON.parse(
    '{"then":[{"op":"delete","key":"a"}],"else":[{"op":"put","key":"a","value":""}]}',
  );
  assert.equal((await fixture.write('POST', '/v1/txn', mixed)).status, 507);
  const [first, second] = (await claim(fixture, 5000)).jobs;
  await call('POST', `/v1/jobs/${first?.id}/complete`, { token: first?.token, result: 1 });
  await call('POST', `/v1/jobs/${second?.id}/fail`, { token: second?.token, error: 'no' });
  await call('POST', `/v1/jobs/${first?.id}/remove`, {});
  await call('POST', `/v1/leases/${lease}/keepalive`);
  await call('DELETE', `/v1/leases/${lease}`);
  await call('POST', '/v1/locks/l/renew', { token, ttl: 500 });
  await call('POST', '/v1/locks/l/release', { token });
  await call('POST', '/v1/leader/transfer', {});
  await fixture.setFree(ids, totalBytes, /healthy/);
  await fixture.expectStatus(201);
}

export const fullDiskCases: readonly Case[] = [
  fullDiskCase(
    'full disks reject new data but accept deletions and finish work, also after a restart',
    finishWorkOnFullDisks,
  ),
  fullDiskCase('the leader rejects new data if it needs a follower with a full disk', async f => {
    const [first = '', second = ''] = await f.listFollowers();
    await f.fill([first]);
    // The leader hears of the full disk with the follower's next heartbeats.
    for (let count = 0; count < 10; count++) {
      assert.equal((await f.put()).status, 200);
      await wait(100);
    }
    await f.fill([second]);
    await f.expectStatus(507);
    assert.match((await f.put()).text, new RegExp(`on ${first}, ${second};`));
    await f.call('DELETE', '/v1/kv/new');
    await f.setFree([second], totalBytes, new RegExp(`^(?!.*${second})`));
    await f.expectStatus(201);
    await f.cluster.stopServer(second);
    await f.expectStatus(507);
  }),
  fullDiskCase('a nearly full disk is reported, and rejects a write that cannot fit', async f => {
    await f.setFree(ids, mebibyte, /n0 is nearly full.*n1 is nearly full.*n2 is nearly full/);
    assert.equal((await f.put()).status, 200);
    assert.equal((await f.put('x'.repeat(mebibyte))).status, 507);
    const { text } = await f.cluster.send('GET', '/metrics');
    assert.match(text, /^gossip_raft_server_disk_free_bytes\{server="n1"\} 1048576$/m);
    assert.match(text, /^gossip_raft_server_disk_total_bytes\{server="n1"\} 50331648$/m);
  }),
  fullDiskCase('claims and schedules pause while they would use the last reserve', async f => {
    await f.call('POST', '/v1/jobs', { type: 'a', payload: 1 });
    await f.call('PUT', '/v1/schedules/s', {
      everyMs: 1000,
      queue: 'timed',
      type: 't',
      payload: 1,
    });
    await f.fill(ids);
    for (const id of ids) nodeFileSystem.remove(`${f.cluster.dataDirectory(id)}/reserve`);
    await f.setFree(ids, 1000, /(nearly used up.*){3}/);
    const countTimed = async (): Promise<number> =>
      (await f.call<Claim>('GET', '/v1/jobs?queue=timed')).jobs.length;
    const timedCount = await countTimed();
    assert.deepEqual((await claim(f, 1500)).jobs, []);
    const fetch = await f.write('POST', '/v1/bullmq/write', { operations: [fetchBullJob()] });
    assert.match(fetch.text, /diskFull/);
    assert.equal(await countTimed(), timedCount);
    const waiting = claim(f, 20_000);
    await f.setFree(ids, totalBytes, /healthy/);
    assert.equal((await waiting).jobs.length, 1);
    await until('the schedule to fire', async () => (await countTimed()) > timedCount);
  }),
];
