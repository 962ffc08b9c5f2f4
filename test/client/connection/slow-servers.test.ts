import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';
import { ServerCalls } from '../../../src/client/connection/server-calls.ts';
import type { ServerDirectory } from '../../../src/client/connection/server-directory.ts';

const latencyMs = 1200;

async function respond<Reply>(reply: Reply, limitMs: number): Promise<Reply> {
  await wait(Math.min(latencyMs, limitMs));
  if (limitMs < latencyMs) throw new Error('timed out');
  return reply;
}

const leader = {
  id: 'n0',
  describe: (limitMs: number) => respond({ description: { facts: [], leadsTerm: 1 } }, limitMs),
};
const directory = {
  connections: [leader],
  voterConnections: [leader],
  identify: () => Promise.resolve(),
  get: (id: string) => (id === leader.id ? leader : undefined),
} as unknown as ServerDirectory;

test('a leader that responds more slowly than one search is found by a later one', async t => {
  const finder = new LeaderFinder(directory);
  for (let count = 0; count < 20 && finder.leader === undefined; count += 1) await finder.find();
  t.is(finder.leader, 'n0');
});

for (const method of ['callLeader', 'callAny'] as const) {
  test(`${method} succeeds on a server that is slower than the first attempt`, async t => {
    const calls = new ServerCalls(directory);
    t.deepEqual(await calls[method](30_000, (_, limitMs) => respond({}, limitMs)), {});
  });
}
