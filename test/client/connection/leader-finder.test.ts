import test from 'ava';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';

type Answer = { readonly description: { readonly leadsTerm?: number; readonly facts: [] } };
type Question = { readonly leadsWithinMs: number; readonly reply: (leadsTerm?: number) => void };

/** Servers that are asked whether they lead, and answer when the test does. */
function servers(ids: readonly string[]): { finder: LeaderFinder; asked: Map<string, Question> } {
  const asked = new Map<string, Question>();
  const connections = ids.map(id => ({
    id,
    describe: (_: number, { leadsWithinMs = 0 }) =>
      new Promise<Answer>(resolve => {
        const reply = (leadsTerm?: number): void =>
          resolve({ description: { facts: [], ...(leadsTerm !== undefined && { leadsTerm }) } });
        asked.set(id, { leadsWithinMs, reply });
      }),
  }));
  return { finder: new LeaderFinder({ connections } as never), asked };
}

test('whoever finds no leader hears of the next one from itself, as soon as it is elected', async t => {
  const { finder, asked } = servers(['n0', 'n1']);
  const first = finder.find();
  t.deepEqual(
    [...asked.values()].map(({ leadsWithinMs }) => leadsWithinMs),
    [0, 0],
    'what is there is told at once',
  );
  for (const { reply } of asked.values()) reply();
  t.truthy(await first, 'one that says why it takes nothing');

  const second = finder.find();
  t.true([...asked.values()].every(({ leadsWithinMs }) => leadsWithinMs > 0));
  asked.get('n1')?.reply(7);
  t.is((await second)?.id, 'n1', 'nobody waits for the other one');
});
