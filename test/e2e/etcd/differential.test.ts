import { inspect, isDeepStrictEqual } from 'node:util';
import type { ExecutionContext } from 'ava';
import { Random } from '../../../src/simulation/core/random.ts';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { EtcdClient, type Message } from '../../fixtures/etcd-client.ts';
import { EtcdServers } from '../../fixtures/etcd-servers.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { QueueComparison } from './queue-comparison.ts';
import { type Request, RequestGenerator } from './random-requests.ts';
import { WatchRecorder } from './watch-recorder.ts';

/*
 * Sends the same random requests to etcd and to a cluster of ours. ETCD_SEED and ETCD_REQUESTS
 * select another or a longer run.
 */

const seed = Number(process.env['ETCD_SEED'] ?? 1);
const requestCount = Number(process.env['ETCD_REQUESTS'] ?? 1500);
const watchInterval = 25;
const watchesMax = 10;
const differentialTest = testUnless(missingEtcd());

/** Removes what legitimately differs: IDs, terms, elapsed time and the order of sets. */
function normalize(name: string, response: Message): Message {
  const fields = keepRevisions(response);
  if (name === 'Lease.LeaseLeases')
    return { ...fields, leases: fields.leases.map(({ ID }: Message) => ID).sort() };
  if (name !== 'Lease.LeaseTimeToLive') return fields;
  return { ...fields, TTL: Math.sign(fields.TTL), keys: fields.keys.sort(Buffer.compare) };
}

function keepRevisions(value: Message): Message {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value;
  if (Array.isArray(value)) return value.map(keepRevisions);
  return Object.fromEntries(
    Object.entries<Message>(value).map(([name, field]) => [
      name,
      name === 'header' ? { revision: field?.revision } : keepRevisions(field),
    ]),
  );
}

const send = (client: EtcdClient, { name, body }: Request): Promise<Message> =>
  client.call(name, body).then(
    response => normalize(name, response),
    ({ code, details }) => ({ code, details }),
  );

class Comparison {
  /** How often each request succeeded and each error occurred. */
  readonly outcomes = new Map<string, number>();
  eventCount = 0;
  readonly #t: ExecutionContext;
  readonly #etcd: EtcdClient;
  readonly #random = new Random(seed);
  readonly #revisions = { newest: 1, compacted: 0 };
  readonly #generator = new RequestGenerator(this.#random, this.#revisions);

  constructor(t: ExecutionContext, etcd: EtcdClient) {
    this.#t = t;
    this.#etcd = etcd;
  }

  /** Sends `count` requests, each to the next of our endpoints. */
  async run(endpoints: readonly string[], count: number): Promise<void> {
    const clients = endpoints.map(endpoint => new EtcdClient(endpoint));
    const recorders = [this.#etcd, clients[0] as EtcdClient].map(c => new WatchRecorder(c));
    const watchIds: string[] = [];
    for (let step = 0; step < count; step += 1) {
      if (step % watchInterval === 0) await this.#changeWatches(recorders, watchIds);
      const request = this.#generator.request();
      // A watch that still lags would be cancelled by the compaction.
      if (request.name === 'KV.Compact') await this.#compareWatches(recorders);
      await this.#compareResponses(clients[step % clients.length] as EtcdClient, request);
    }
    await this.#compareWatches(recorders);
    for (const closable of [...recorders, ...clients]) closable.close();
  }

  async #compareResponses(ours: EtcdClient, request: Request): Promise<void> {
    const [expected, actual] = await Promise.all([send(this.#etcd, request), send(ours, request)]);
    this.#assertSame(actual, expected, request);
    const outcome = expected.details ?? request.name;
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
    this.#revisions.newest = Number(expected.header?.revision ?? this.#revisions.newest);
    if (outcome === 'KV.Compact') this.#revisions.compacted = (request.body as Message).revision;
  }

  async #changeWatches(recorders: readonly WatchRecorder[], ids: string[]): Promise<void> {
    if (ids.length >= watchesMax) {
      await this.#compareWatches(recorders);
      for (const id of ids.splice(0, watchesMax / 2))
        await Promise.all(recorders.map(recorder => recorder.cancel(id)));
    }
    const request: Message = this.#generator.watch();
    const [expected = '', actual] = await Promise.all(recorders.map(r => r.create(request)));
    this.#assertSame(actual, expected, request);
    const isCompacted =
      request.start_revision > 0 && request.start_revision < this.#revisions.compacted;
    if (isCompacted) await this.#compareWatches(recorders);
    else if (expected !== '-1') ids.push(expected);
  }

  async #compareWatches(recorders: readonly WatchRecorder[]): Promise<void> {
    await Promise.all(recorders.map(recorder => recorder.catchUp()));
    const [expected = new Map(), actual = new Map()] = recorders.map(({ records }) => records);
    for (const id of new Set([...expected.keys(), ...actual.keys()])) {
      this.#assertSame(actual.get(id), expected.get(id), `watch ${id}`);
      this.eventCount += expected.get(id).length;
    }
    for (const { records } of recorders) records.clear();
  }

  #assertSame(actual: unknown, expected: unknown, subject: unknown): void {
    if (isDeepStrictEqual(actual, expected)) return;
    const context = inspect({ subject, ...this.#revisions }, { depth: null, compact: 8 });
    this.#t.deepEqual(actual, expected, `replay with ETCD_SEED=${seed}: ${context}`);
  }
}

differentialTest('responses and watch events match those of etcd', async t => {
  t.timeout(20 * 60_000);
  const reference = await EtcdServers.start(1);
  t.teardown(() => reference.stop());
  const ours = await EtcdApiCluster.start(t);
  await reference.waitUntilHealthy();
  const etcd = new EtcdClient(new URL(reference.clientUrl(0)).host);
  t.teardown(() => etcd.close());

  const comparison = new Comparison(t, etcd);
  await comparison.run(ours.endpoints, requestCount / 3);
  await ours.killLeader(survivors => comparison.run(survivors, requestCount / 3));
  await comparison.run(ours.endpoints.toReversed(), requestCount / 3);

  t.log(comparison.outcomes, `${comparison.eventCount} watch events`);
  t.true(comparison.outcomes.size >= 19, 'all 9 requests succeed, and 10 kinds of error occur');
  t.true(comparison.eventCount > requestCount / 3);
});

differentialTest('locks and elections match those of etcd', async t => {
  t.timeout(20 * 60_000);
  const reference = await EtcdServers.start(1);
  t.teardown(() => reference.stop());
  const ours = await EtcdApiCluster.start(t);
  await reference.waitUntilHealthy();
  const leader = await ours.leaderEndpoint();
  const follower = ours.endpoints.find(endpoint => endpoint !== leader);
  const ports = [reference.clientUrl(0), `http://${follower}`].map(url =>
    Number(new URL(url).port),
  );
  const comparison = new QueueComparison(t, ports, seed);

  // The calls that are waiting stay open while the leader changes.
  await comparison.run(requestCount / 10);
  await ours.killLeader(() => comparison.run(requestCount / 10));

  t.log(comparison.outcomes);
  t.true(
    comparison.outcomes.size >= 15,
    'calls succeed, wait and are cancelled, and 5 errors occur',
  );
});
