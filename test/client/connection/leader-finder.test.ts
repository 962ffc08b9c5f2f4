import test from 'ava';
import { LeaderFinder } from '../../../src/client/connection/leader-finder.ts';

type Answer = { readonly description: { readonly leadsTerm?: number; readonly facts: [] } };
type Question = { readonly leadsWithinMs: number; readonly reply: (leadsTerm?: number) => void };

/** Creates a finder over fake servers whose probes the test answers. */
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

test('after a failed search, the finder long-polls and returns the election winner at once', async t => {
  const { finder, asked } = servers(['n0', 'n1']);
  const first = finder.find();
  t.deepEqual(
    [...asked.values()].map(({ leadsWithinMs }) => leadsWithinMs),
    [0, 0],
    'the first search does not long-poll',
  );
  for (const { reply } of asked.values()) reply();
  t.truthy(await first, 'a non-leader is returned as a fallback');

  const second = finder.find();
  t.true([...asked.values()].every(({ leadsWithinMs }) => leadsWithinMs > 0));
  asked.get('n1')?.reply(7);
  t.is((await second)?.id, 'n1', 'the finder does not wait for n0');
});
