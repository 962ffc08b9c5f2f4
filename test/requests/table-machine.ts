import { defineMachine } from '../../src/sdk/machine.ts';

type Table = { rows: Record<string, number> };

/** A custom state machine with one large object. */
// biome-ignore lint/style/noDefaultExport: `--machine` loads the default export
export default defineMachine({
  name: 'table',
  version: 1,
  initial: { rows: {} } as Table,
  commands: {
    put(state, names: string[]) {
      for (const name of names) state.rows[name] = (state.rows[name] ?? 0) + 1;
    },
  },
  queries: { read: state => state },
});
