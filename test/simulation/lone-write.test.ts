import test from 'ava';
import type { Message } from '../../src/consensus/state/types.ts';
import { InternalSession } from '../../src/host/core/internal-session.ts';
import type { CreatedHost } from '../../src/host/create-host.ts';
import { singleOperation } from '../../src/machines/runtime/transaction.ts';
import { SimulatedCluster } from './scale/simulated-cluster.ts';

/* Pins the cost of one write on three servers, as listed in docs/internals/performance.md. */

const data = new TextEncoder().encode('[{}]');
const append = singleOperation({ op: 'journal.append', batchId: 'lone', count: 1, data });

/** Three simulated servers, with counts of the timers and log writes of their hosts. */
class CountedCluster {
  readonly cluster: SimulatedCluster;
  readonly leader: CreatedHost;
  readonly followers: readonly [CreatedHost, CreatedHost];
  readonly #session: InternalSession;
  #counts = { timers: 0, syncs: 0 };

  private constructor(cluster: SimulatedCluster) {
    const hosts = cluster.servers.flatMap(({ process }) => process?.host ?? []);
    const isLeader = ({ host }: CreatedHost): boolean => host.view().role === 'leader';
    this.cluster = cluster;
    this.leader = hosts.find(isLeader) as CreatedHost;
    this.followers = hosts.filter(host => !isLeader(host)) as [CreatedHost, CreatedHost];
    this.#session = new InternalSession(this.leader);
    for (const { timers, log } of hosts) {
      timers.after = this.#count('timers', timers.after.bind(timers));
      log.append = this.#count('syncs', log.append.bind(log));
    }
  }

  static async start(): Promise<CountedCluster> {
    const cluster = await SimulatedCluster.start({ voters: 3 });
    await cluster.run(3000);
    const counted = new CountedCluster(cluster);
    await counted.write();
    await cluster.run(3000);
    return counted;
  }

  /** Returns the messages that were delivered until the leader applied the write. */
  write(): Promise<Message[]> {
    const { state } = this.leader.applyLoop;
    const { appliedIndex } = state;
    void this.#session.transact(append);
    return this.cluster.record(1000, () => state.appliedIndex > appliedIndex);
  }

  /** Returns the median costs of writes that are `gapMs` apart, so that periodic work drops out. */
  async measureCosts(gapMs: number): Promise<Record<string, number>> {
    const samples: Record<string, number>[] = [];
    for (let write = 0; write < 21; write += 1) {
      this.#counts = { timers: 0, syncs: 0 };
      const messages = [...(await this.write()), ...(await this.#pause(gapMs))];
      samples.push({ ...countMessages(messages), ...this.#counts });
    }
    const names = Object.keys(samples[0] ?? {});
    return Object.fromEntries(names.map(name => [name, median(samples.map(s => s[name] ?? 0))]));
  }

  /** Returns the median time from the leader's commit of a write to the follower's. */
  async measureCommitLagMs({ host }: CreatedHost): Promise<number> {
    const lagsMs: number[] = [];
    for (let write = 0; write < 21; write += 1) {
      await this.write();
      const [startMs, { index }] = [this.cluster.nowMs, this.leader.host.view().commit];
      await this.cluster.run(1000, () => host.view().commit.index >= index);
      lagsMs.push(this.cluster.nowMs - startMs);
      await this.#pause(15);
    }
    return median(lagsMs);
  }

  #pause(durationMs: number): Promise<Message[]> {
    this.cluster.env.queue.push(this.cluster.nowMs + durationMs, () => undefined);
    return this.cluster.record(durationMs);
  }

  #count<Args extends unknown[], Result>(name: 'timers' | 'syncs', run: (...args: Args) => Result) {
    return (...args: Args): Result => {
      this.#counts[name] += 1;
      return run(...args);
    };
  }
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;

function countMessages(messages: readonly Message[]): Record<string, number> {
  const batches = messages.flatMap(({ body }) => (body.type === 'pullBatch' ? body : []));
  return {
    messages: messages.length,
    notices: batches.filter(({ entries }) => entries.length === 0).length,
    facts: messages.reduce((sum, { envelope }) => sum + envelope.facts.length, 0),
  };
}

test('a write that another soon follows costs a batch and a report per follower', async t => {
  const costs = await (await CountedCluster.start()).measureCosts(1);
  t.deepEqual(costs, { messages: 4, notices: 0, facts: 4, timers: 0, syncs: 3 });
});

test('writes that are 25 ms apart need no commit notices', async t => {
  const costs = await (await CountedCluster.start()).measureCosts(25);
  t.like(costs, { messages: 4, notices: 0, facts: 4, syncs: 3 });
});

test('an isolated write adds a delayed commit notice per follower', async t => {
  const costs = await (await CountedCluster.start()).measureCosts(55);
  // With gaps this long, most samples also include a timer of periodic gossip.
  t.deepEqual(costs, { messages: 6, notices: 2, facts: 6, timers: 4, syncs: 3 });
});

test('a follower with a waiter costs one more message per write', async t => {
  const counted = await CountedCluster.start();
  counted.followers[0].requests.awaitCommits();
  t.like(await counted.measureCosts(1), { messages: 5, notices: 1, facts: 5, syncs: 3 });
});

test('a follower learns of commits at once only while it has a waiter', async t => {
  const counted = await CountedCluster.start();
  const [waiting, idle] = counted.followers;
  const stopAwaiting = waiting.requests.awaitCommits();
  t.true((await counted.measureCommitLagMs(waiting)) < 1);
  t.true((await counted.measureCommitLagMs(idle)) > 5);
  stopAwaiting();
  await counted.cluster.run(2000);
  t.true((await counted.measureCommitLagMs(waiting)) > 5);
});

test('a wait for an entry that is not applied yet asks for commit notices', async t => {
  const counted = await CountedCluster.start();
  const [{ requests, applyLoop }] = counted.followers;
  const { appliedIndex } = applyLoop.state;
  requests.whenApplied(appliedIndex + 1, appliedIndex, () => undefined);
  t.true((await counted.measureCommitLagMs(counted.followers[0])) < 1);
});

test('a waiter behind another follower learns of commits at once', async t => {
  const counted = await CountedCluster.start();
  const [last] = counted.followers;
  const getId = ({ host }: CreatedHost) => host.view().identity.id;
  last.requests.awaitCommits();
  counted.cluster.cut(getId(counted.leader), getId(last));
  await counted.cluster.run(5000);
  t.is(counted.cluster.depth, 2);
  t.true((await counted.measureCommitLagMs(last)) < 1.5);
});
