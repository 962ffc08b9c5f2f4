import { matchesFilter } from '../../common/journal-filter.ts';
import { AbortScope, sleep } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import { assertInvariant } from '../core/failure.ts';
import { streamPrefix } from './appends.ts';
import { type Application, getOutcome } from './application.ts';

const filters = [
  { stream: `${streamPrefix}a` },
  { stream: `${streamPrefix}b` },
  { prefix: streamPrefix },
];

/** Follows several tails at once. Each must yield exactly the entries of its streams, or fail. */
export async function runTailWorkload(application: Application): Promise<void> {
  const { env, random, stopping } = application;
  const { electionTimeoutMs } = env.options.timings;
  const followInTurn = async (filter: (typeof filters)[number]): Promise<void> => {
    while (!stopping.aborted) {
      const stop = new AbortScope(stopping);
      system.setTimeout(() => stop.abort(), random.between(2, 20) * electionTimeoutMs);
      await follow(application, filter, stop.signal).catch(getOutcome);
      await sleep(random.next() * electionTimeoutMs, stopping);
    }
  };
  await Promise.all(filters.map(followInTurn));
}

async function follow(
  { client, env, random }: Application,
  filter: (typeof filters)[number],
  signal: AbortSignal,
): Promise<void> {
  const { journal } = env.checker.stateChecker;
  let last = journal.at(-1 - random.below(10))?.seq ?? 0;
  for await (const { seq } of client.log.tail({ ...filter, from: last + 1, signal })) {
    const next = journal.find(entry => entry.seq > last && matchesFilter(filter, entry));
    assertInvariant(
      seq === next?.seq,
      `after entry ${last}, a tail got ${seq} instead of ${next?.seq}`,
    );
    last = seq;
    env.coverage.increment('entry followed on a socket');
    // A slow reader lets events wait on both sides.
    if (random.chance(0.1)) await sleep(random.delay(500), signal);
  }
}
