import test from 'ava';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { decodeQuery, encodeQueryResult } from '../../../src/machines/runtime/query.ts';
import {
  connectToFakeServers,
  type FakeServer,
  serveQueries,
} from '../../fixtures/fake-servers.ts';
import { checkPages } from './journal-page-check.ts';

/*
 * A journal page never has gaps or misnumbered entries, even if servers return faulty pages. These
 * servers are of the previous release, whose pages the client checks.
 */

const lastSeq = 10;

type FakeJournal = {
  readonly id: string;
  readonly leads?: boolean;
  /** The sequence numbers that the server returns, or undefined to refuse as unreadable. */
  readonly read: (from: number, limit: number) => readonly number[] | undefined;
  readonly firstKept?: number;
  /** The server's last sequence number. */
  readonly last?: number;
};

function createFakeServer({
  id,
  leads = false,
  read,
  firstKept = 1,
  last = lastSeq,
}: FakeJournal): FakeServer {
  return serveQueries(request => {
    if (request.name === 'journal.read')
      return { refused: { reason: 'REFUSAL_INVALID', detail: 'unknown query "journal.read"' } };
    const { from, limit } = decodeQuery('journal.selectStreams', request.fields);
    if (request.consistency === 'CONSISTENCY_QUORUM' && !leads) {
      const refused = { reason: 'REFUSAL_NOT_LEADER', leader: 'n0', detail: 'n0 leads' } as const;
      return { refused };
    }
    const seqs = from > last || limit === 0 ? [] : read(from, limit);
    if (seqs === undefined) {
      const detail = `object ${from} cannot be read here`;
      return { refused: { reason: 'REFUSAL_UNREADABLE', detail } };
    }
    const entries = seqs.map(seq => ({
      seq,
      term: 1,
      wallMs: 1,
      stream: undefined,
      groupSize: undefined,
      data: Buffer.from(`{"n":${seq}}`),
    }));
    const fields = encodeQueryResult('journal.selectStreams', {
      isTruncated: false,
      next: from + limit > last ? undefined : from + limit,
      history: '0',
      restored: undefined,
      entries,
      lastSeq: last,
      firstKept,
    });
    const view = { server: id, term: 1, appliedIndex: last, knownCommitIndex: last };
    return { answer: { fields, view, consistency: request.consistency } };
  });
}

const fullPage = (from: number, limit: number): number[] =>
  Array.from({ length: Math.min(limit, lastSeq - from + 1) }, (_, index) => from + index);

const followers = [
  createFakeServer({ id: 'n1', read: () => undefined }),
  createFakeServer({ id: 'n2', read: fullPage }),
] as const;

const leaders: readonly (readonly [title: string, shows: FakeJournal['read']])[] = [
  ['cannot read the entries', () => undefined],
  ['skips an entry', (from, limit) => fullPage(from, limit).filter(n => n !== 5)],
  ['omits the first entries', (from, limit) => fullPage(from, limit).slice(2)],
  ['wrongly returns an empty page', () => []],
  ['returns the wrong range', (_, limit) => fullPage(1, limit).map(n => n + 7)],
  [
    'duplicates an entry',
    (from, limit) => fullPage(from, limit).flatMap(n => (n === 4 ? [4, 4] : [n])),
  ],
];

for (const [title, read] of leaders) {
  test.serial(`readEntries falls back to a follower when the leader ${title}`, async t => {
    const leader = createFakeServer({ id: 'n0', leads: true, read });
    const client = await connectToFakeServers(t, [leader, ...followers]);
    const page = await client.readEntries({ from: 2, limit: 6 }, 5000);
    t.deepEqual(
      page.entries.map(({ seq, data }) => [seq, Buffer.from(data).toString()]),
      [2, 3, 4, 5, 6, 7].map(seq => [seq, `{"n":${seq}}`]),
    );
    t.like(page, { server: 'n2', lastSeq, consistency: 'lease' });
  });
}

test.serial(
  'readEntries fails with the error code unreadable when no server can return the requested journal entries without gaps',
  async t => {
    const client = await connectToFakeServers(t, [
      createFakeServer({ id: 'n0', leads: true, read: () => [] }),
      createFakeServer({ id: 'n1', read: () => undefined }),
      createFakeServer({ id: 'n2', read: (from, limit) => fullPage(from, limit).slice(1) }),
    ]);
    const error = await client.readEntries({ from: 2, limit: 6 }, 5000).then(
      () => undefined,
      (reason: unknown) => reason,
    );
    t.true(error instanceof ClusterError);
    if (!(error instanceof ClusterError)) return;
    t.is(error.code, 'unreadable');
    t.is(error.outcome, 'rejected');
    t.regex(error.message, /^n0: n0 is missing journal entry 2; /);
    t.regex(error.message, /n1: object 2 cannot be read here/);
    t.regex(error.message, /n2 is missing.*gossip-raft doctor/);
  },
);

test.serial(
  "when readEntries falls back to a follower, the entries and the bounds are those of the follower's newer state",
  async t => {
    const leader = createFakeServer({ id: 'n0', leads: true, read: () => undefined, last: 6 });
    const client = await connectToFakeServers(t, [leader, ...followers]);
    const page = await client.readEntries({ from: 4, limit: 100 }, 5000);
    t.deepEqual(
      page.entries.map(({ seq }) => seq),
      [4, 5, 6, 7, 8, 9, 10],
    );
    t.is(page.lastSeq, lastSeq);
  },
);

test.serial('a page is read under the lease unless the caller asks for a quorum', async t => {
  const leader = createFakeServer({ id: 'n0', leads: true, read: fullPage });
  const client = await connectToFakeServers(t, [leader]);
  for (const [range, consistency] of [
    [{ from: 1, limit: lastSeq }, 'lease'],
    [{ from: 1, limit: 1, stream: 'a' }, 'lease'],
    [{ from: 1, limit: 1, stream: 'a', consistency: 'lease' }, 'lease'],
    [{ from: 1, limit: 1, consistency: 'quorum' }, 'quorum'],
  ] as const)
    t.like(await client.readEntries(range, 5000), { consistency });
});

test.serial('readEntriesAt rejects a journal page with a gap in its sequence numbers', async t => {
  const client = await connectToFakeServers(t, [
    createFakeServer({ id: 'n0', leads: true, read: fullPage }),
    createFakeServer({
      id: 'n1',
      read: (from, limit) => fullPage(from, limit).filter(n => n !== 3),
    }),
  ]);
  const completePage = await client.readEntriesAt('n0', { from: 2, limit: 3 }, 5000);
  t.is(completePage.entries.length, 3);
  await t.throwsAsync(client.readEntriesAt('n1', { from: 2, limit: 3 }, 5000), {
    message: 'n1 is missing journal entry 3',
  });
});

test.serial('findGap accepts complete journal pages and detects every missing entry', t => {
  t.is(checkPages(), undefined);
});
