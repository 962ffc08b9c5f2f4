import { defineMachine } from '../../../src/sdk/machine.ts';

const previous = defineMachine({
  name: 'stock',
  version: 1,
  initial: { items: [] as string[] },
  commands: { add: (state, item: string) => state.items.push(item) },
});

export const stock = defineMachine({
  name: 'stock',
  version: 2,
  previous,
  migrate: ({ items }) => ({ counts: Object.fromEntries(items.map(item => [item, 1])) }),
  initial: { counts: {} as Record<string, number> },
  commands: {
    change({ counts }, { item, by }: { item: string; by: number }) {
      const count = (counts[item] ?? 0) + by;
      if (count < 0) throw Object.assign(new Error(`${item} is sold out`), { code: 'soldOut' });
      counts[item] = count;
      return count;
    },
    nothing: () => undefined,
    echo: (_state, input) => input,
    time: (_state, _input: undefined, { wallMs }) => wallMs,
  },
  queries: {
    count: ({ counts }, item: string) => counts[item] ?? 0,
    size: ({ counts }) => Object.keys(counts).length,
  },
});
