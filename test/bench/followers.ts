/*
 * `npm run bench -- followers [SYSTEMS] [FOLLOWERS]` measures what followers of different, mostly idle
 * streams cost the servers. The defaults are `ours,nats,redis` and 10,000. Linux only.
 */
import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { range } from '../sdk/client/streams.ts';
import { type FollowedSystem, followedSystems } from './follower-systems.ts';
import { print } from './measure.ts';
import { residentMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';

const [replyCount, tokensPerReply, tokenIntervalMs] = [200, 150, 20];
/** A system that is slower is measured with the followers that it has opened by then. */
const openMaxMs = 30_000;
const [warmUpMs, appendMs, idleMs] = [6000, 3000, 3000];
/** Streams without a follower. Only the first has the prefix that the followers' token may read. */
const quietStreams = ['chat/quiet', 'other/quiet'];

export async function benchFollowers(names = 'ours,nats,redis', count = '10000'): Promise<void> {
  for (const name of names.split(',')) {
    const start = followedSystems[name];
    assert.ok(start, `got "${name}", expected ${Object.keys(followedSystems).join(', ')}`);
    const scope = new TeardownScope();
    try {
      await measureSystem(name, await start(scope), Number(count));
    } finally {
      await scope.end();
    }
  }
}

async function measureSystem(name: string, system: FollowedSystem, count: number): Promise<void> {
  const report = (label: string, result: string): void => print(`${name}: ${label}`, result);
  const streams = range(count).map(id => `chat/${id}`);
  for (let at = 0; at < count; at += 500)
    await Promise.all(
      streams.slice(at, at + 500).map(stream => system.append(stream, { text: 'hello' })),
    );
  await appendSingly(system, 'chat/quiet', warmUpMs);
  const aloneUs = await measureAppends(system);
  const readMemoryMiB = () => system.servers.map(({ pid = 0 }) => residentMiB(pid));
  const [aloneMiB, startMs] = [readMemoryMiB(), performance.now()];

  const followers = new Followers(system);
  const openUs = await measureCpuUs(system, () => followers.open(streams));
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  report('open', `${followers.count} in ${seconds} s, ${openUs} µs each`);
  await wait(idleMs);
  const idleUs = await measureCpuUs(system, () => wait(idleMs, idleMs / 1000));
  report('idle', `${idleUs} µs a second`);
  for (const [at, us] of (await measureAppends(system)).entries()) {
    const alone = aloneUs[at] as number;
    report(
      `append to ${quietStreams[at]}`,
      `${us} µs, ${alone} alone: ${(us / alone).toFixed(2)} times`,
    );
  }
  const addedKiB = readMemoryMiB().map(
    (size, at) => (1024 * (size - (aloneMiB[at] as number))) / followers.count,
  );
  report(
    'memory of each server',
    `${addedKiB.map(size => size.toFixed(1)).join(', ')} KiB a follower`,
  );

  const replies = streams.slice(0, Math.min(replyCount, followers.count));
  await system.fence?.(replies);
  // The first round warms up the path of the replies.
  await followers.reply(replies);
  const tokenUs = await measureCpuUs(system, () => followers.reply(replies));
  const label = `${replies.length} ${system.fence ? 'fenced ' : ''}replies`;
  report(label, `${tokenUs} µs a token; ${followers.describeDelays()}`);
  assert.deepEqual(followers.errors, []);
}

/** Returns the servers' CPU time for each of the units that `work` returns. */
async function measureCpuUs({ servers }: FollowedSystem, work: () => Promise<number>) {
  const beforeUs = readCpuTimeUs(servers);
  const unitCount = await work();
  return Math.round((readCpuTimeUs(servers) - beforeUs) / unitCount);
}

async function measureAppends(system: FollowedSystem): Promise<number[]> {
  const costsUs: number[] = [];
  for (const stream of quietStreams)
    costsUs.push(await measureCpuUs(system, () => appendSingly(system, stream, appendMs)));
  return costsUs;
}

/** One append at a time, so that a slow server cannot save work by merging them. */
async function appendSingly(system: FollowedSystem, stream: string, durationMs: number) {
  let count = 0;
  for (const endMs = performance.now() + durationMs; performance.now() < endMs; count += 1)
    await system.append(stream, { text: ' word' });
  return count;
}

class Followers {
  count = 0;
  readonly errors: unknown[] = [];
  readonly #system: FollowedSystem;
  #delaysMs: number[] = [];

  constructor(system: FollowedSystem) {
    this.#system = system;
  }

  /** A follower is open once it has the first entry of its stream. Returns their number. */
  async open(streams: readonly string[]): Promise<number> {
    const [queue, endMs] = [streams.values(), performance.now() + openMaxMs];
    const openInTurn = async (): Promise<void> => {
      for (const stream of queue) {
        const tokens = this.#system.follow(stream)[Symbol.asyncIterator]();
        await tokens.next();
        this.count += 1;
        this.#read({ [Symbol.asyncIterator]: () => tokens }).catch(error =>
          this.errors.push(error),
        );
        if (performance.now() > endMs) return;
      }
    };
    await Promise.all(range(64).map(openInTurn));
    return this.count;
  }

  /** Appends a reply to each stream, and returns the number of tokens once all have arrived. */
  async reply(streams: readonly string[]): Promise<number> {
    const [appends, startMs] = [[] as Promise<unknown>[], performance.now()];
    this.#delaysMs = [];
    for (const index of range(tokensPerReply)) {
      await wait(Math.max(0, startMs + index * tokenIntervalMs - performance.now()));
      const token = { text: ' word', atMs: performance.now() };
      for (const stream of streams) appends.push(this.#system.append(stream, token));
    }
    await Promise.all(appends);
    await until('the tokens to arrive', () => this.#delaysMs.length >= appends.length, 60_000);
    return appends.length;
  }

  describeDelays(): string {
    const sorted = this.#delaysMs.toSorted((a, b) => a - b);
    const [median, slow] = [0.5, 0.99].map(share =>
      sorted[Math.floor(share * sorted.length)]?.toFixed(0),
    );
    return `delay ${median} ms, 99 % within ${slow} ms`;
  }

  async #read(tokens: ReturnType<FollowedSystem['follow']>): Promise<void> {
    for await (const { atMs = 0 } of tokens) this.#delaysMs.push(performance.now() - atMs);
  }
}
