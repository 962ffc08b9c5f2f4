import assert from 'node:assert/strict';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { ApplicationPosition } from '../../../src/sdk/client/consumers/application-position.ts';
import type { Batch } from '../../../src/sdk/client/consumers/handler-runner.ts';
import type { PositionActions } from '../../../src/sdk/client/consumers/position-store.ts';
import { scanEntries } from '../../../src/sdk/client/journal/journal-scan.ts';
import type { ClientSession } from '../../../src/sdk/client/transport/transport.ts';
import type { Case } from '../../fixtures/cases.ts';

/** A stream of four entries. A restore takes back those after the first. */
function createJournal() {
  const journal = { seqs: [1, 2, 3, 4], history: '0' };
  async function readEntries({ from = 1, limit = 100, history = journal.history }) {
    if (history !== journal.history && from > 2) throw new ClusterError('restored', 'taken back');
    const rest = journal.seqs.filter(seq => seq >= from);
    const entries = rest.slice(0, limit).map(seq => ({ seq, data: {} }));
    return { entries, next: rest[limit], last: 4, first_kept: 1, history: journal.history };
  }
  const read = (_: unknown, send: (transport: object) => unknown) => send({ readEntries });
  return { journal, session: { read } as unknown as ClientSession };
}

export const wholeReadCases: readonly Case[] = [
  {
    title: 'a scan fails after a restore between two pages',
    async run() {
      const { journal, session } = createJournal();
      const scan = async () => {
        for await (const _ of scanEntries(session, { stream: 'a', pageSize: 2 }))
          journal.history = '1';
      };
      await assert.rejects(scan, { code: 'restored' });
    },
  },
  {
    title: "an application's position is refused only if a restore has taken back its entry",
    async run() {
      const { journal, session } = createJournal();
      journal.history = '1';
      const load = (next: number) => {
        const options = { loadPosition: () => ({ next, history: '0' }) };
        const store = new ApplicationPosition(session, 'c', options, {} as PositionActions);
        return store.confirm({ end: next } as Batch<unknown>, new AbortController().signal);
      };
      assert.ok(await load(2));
      await assert.rejects(load(3), { code: 'restored', message: /^[^;]*; rebuild[^;]*$/ });
    },
  },
];
