import test from 'ava';
import { createLatencyTurn, createRateTurn, type Row, type Turn } from './row.ts';
import { runGroup } from './run-groups.ts';

type Call = () => Promise<number>;

/** Returns the names of two systems in the order of their calls during the warm-up. */
async function listWarmUpCalls(
  warmUpCalls: number,
  createTurn: (call: Call) => Turn,
): Promise<string> {
  const calls: string[] = [];
  const row: Row<{ name: string }> = {
    name: 'row',
    unit: 'ms',
    schedule: { warmUpMs: 12_000, warmUpCalls, turnsPerRun: 0, turnMs: 0 },
    prepare: ({ name }) => createTurn(async () => calls.push(name)),
  };
  await runGroup({ rows: [row], start: async () => [{ name: 'a' }, { name: 'b' }] }, 1);
  return calls.join('');
}

test('a warm-up by count alternates between the systems, and makes that many calls', async t => {
  const callSingly = (call: Call) => createLatencyTurn(() => 0, call);
  const callConcurrently = (call: Call) => createRateTurn(() => 0, 64, call);
  for (const createTurn of [callSingly, callConcurrently]) {
    t.is(await listWarmUpCalls(8, createTurn), 'aabbbbaaaabbbbaa');
    t.is(await listWarmUpCalls(2, createTurn), 'abba');
  }
});
