import assert from 'node:assert/strict';
import type { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { matchesFilter } from '../../../src/common/journal-filter.ts';
import { clockStepsMax } from '../../../src/machines/journal/clock-steps.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { put } from '../../host/core/stream-cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

/* Every selection of a small journal after each kind of removal, against a list of its entries. */

type Log = Client['log'];
type Entry = { readonly seq: number; readonly stream: string; readonly wallMs: number };
type Selection = {
  readonly stream?: string;
  readonly prefix?: string;
  readonly sinceMs?: number;
  readonly untilMs?: number;
  readonly from?: number;
  readonly after?: number;
};

const toMs = (seq: number): number => seq * 1000;
const entries: readonly Entry[] = ['b', 'a/2', 'a/1', 'a/1', 'a/2', 'b', 'a/1', 'a/2', 'b'].map(
  (stream, at) => ({ seq: at + 1, stream, wallMs: toMs(at + 1) }),
);

/** No removal takes a whole stream. Each ends at an entry that it takes, so the server can know. */
const removals: readonly [title: string, operations: readonly Operation[], gone: number[]][] = [
  ['a stream', [{ op: 'journal.trimStreams', name: 'a/1', isPrefix: false, before: 5 }], [3, 4]],
  ['a prefix', [{ op: 'journal.trimStreams', name: 'a/', isPrefix: true, before: 5 }], [2, 3, 4]],
  ['the journal', [{ op: 'journal.trim', before: 5 }], [1, 2, 3, 4]],
  [
    "a rule's group",
    [
      { op: 'journal.setRule', prefix: 'a/', maxAgeMs: 86_400_000 },
      {
        op: 'journal.trimGroup',
        group: 'a/',
        before: 5,
        ruleVersion: 1,
        isWholePrefix: true,
        unread: [],
      },
    ],
    [2, 3, 4],
  ],
];

const selections = [
  [{}, { prefix: 'a/' }, { prefix: 'b' }, { stream: 'a/1' }, { stream: 'a/2' }],
  [{}, ...[0, 4, 6, 10].map(seq => ({ sinceMs: toMs(seq) }))],
  [{}, ...[1, 4, 5, 8].map(seq => ({ untilMs: toMs(seq) }))],
  [{}, { from: 1 }, { from: 5 }, { after: 0 }, { after: 4 }],
]
  .reduce<Selection[]>(
    (all, axis) => all.flatMap(one => axis.map(more => ({ ...one, ...more }))),
    [{}],
  )
  .filter(({ stream, after }) => after === undefined || stream === 'a/1')
  .filter(({ sinceMs = 0, untilMs = Infinity }) => sinceMs < untilMs);

const toOptions = ({ sinceMs, untilMs, ...rest }: Selection) => ({
  ...rest,
  ...(sinceMs !== undefined && { since: new Date(sinceMs) }),
  ...(untilMs !== undefined && { until: new Date(untilMs) }),
});

const scan = (log: Log, options: object): Promise<number[] | string> =>
  Array.fromAsync(log.scan({ ...options, pageSize: 2 }), ({ seq }) => seq).catch(
    (error: ClusterError) => error.code,
  );

/** Returns the entries in descending order, and whether a page was truncated. */
async function readBackwards(log: Log, options: object): Promise<[number[], boolean]> {
  const read = (start: object) =>
    log.read({ ...options, ...start, order: 'descend', limit: 2, allowTruncated: true });
  const pages = [await read({})];
  for (let from = pages[0]?.next; from !== undefined; from = pages.at(-1)?.next)
    pages.push(await read({ from }));
  return [
    pages.flatMap(page => page.entries.map(({ seq }) => seq)),
    pages.some(({ truncated }) => truncated),
  ];
}

async function checkSelection(log: Log, gone: readonly number[], selection: Selection) {
  const { stream, prefix, sinceMs = 0, untilMs = Infinity, from, after } = selection;
  const [options, label] = [toOptions(selection), JSON.stringify(selection)];
  const start = from ?? (after ?? 0) + 1;
  const own = entries.filter(entry => matchesFilter({ stream, prefix }, entry));
  const wanted = own.filter(entry => matchesFilter(selection, entry)).map(({ seq }) => seq);
  const later = wanted.filter(seq => seq >= start);
  const isKept = (seq: number): boolean => !gone.includes(seq);
  const lost = own.filter(({ seq }) => !isKept(seq));
  const kept = entries.filter(({ seq }) => isKept(seq));

  // These are the manual's cases in which the cluster cannot tell that nothing is missing.
  const lossEnd = Math.max(...gone);
  const isSeparated = kept.some(
    ({ seq, wallMs }) =>
      (seq >= lossEnd && wallMs < sinceMs) || (wallMs >= untilMs && lost.every(e => seq < e.seq)),
  );
  const hasPosition = (from ?? after) !== undefined;
  const mayFail = hasPosition
    ? start <= lossEnd && (lost.length > 0 || (stream ?? prefix) === undefined)
    : lost.length > 0 && !isSeparated;

  const result = await scan(log, options);
  if (result === 'forgotten') assert.ok(mayFail, `${label} has failed without a loss`);
  else assert.deepEqual(result, later, label);
  if (after !== undefined) return;
  assert.deepEqual(
    await scan(log, { ...options, allowTruncated: true }),
    later.filter(isKept),
    label,
  );
  if (hasPosition) return;
  assert.equal(
    (await log.read({ ...options, limit: 1 })).truncated ?? false,
    result === 'forgotten',
    label,
  );
  const [seqs, isTruncated] = await readBackwards(log, options);
  assert.deepEqual(seqs, wanted.filter(isKept).toReversed(), label);
  assert.ok(isTruncated ? mayFail : wanted.every(isKept), `${label} is misreported backwards`);
}

const orderedCases: readonly Case[] = removals.map(([title, operations, gone]) => ({
  title: `every selection is whole or reports its loss after a trim of ${title}`,
  async run() {
    const server = await JournalFixture.create();
    server.raiseLevel();
    for (const { stream, wallMs } of entries) {
      server.wallMs = wallMs;
      assert.equal(server.run(put(stream)), undefined);
    }
    for (const operation of operations)
      if (operation.op === 'journal.trimGroup') server.runAsLeader(operation);
      else assert.equal(server.run(operation), undefined);
    const { log } = connectToFixture(server);
    for (const selection of selections) await checkSelection(log, gone, selection);
  },
}));

/** Appends an entry at each time, and trims the stream `a`. A negative time is that of stream `b`. */
async function trimDated(seconds: readonly number[], before: number): Promise<Log> {
  const server = await JournalFixture.create();
  server.raiseLevel();
  for (const second of seconds) {
    server.wallMs = toMs(Math.abs(second));
    assert.equal(server.run(put(second < 0 ? 'b' : 'a')), undefined);
  }
  const trim = { op: 'journal.trimStreams', name: 'a', isPrefix: false, before } as const;
  assert.equal(server.run(trim), undefined);
  await server.save();
  await server.restart();
  return connectToFixture(server).log;
}

const scanPeriod = (log: Log, period: Selection) =>
  scan(log, toOptions({ stream: 'a', ...period }));

const clockCases: readonly Case[] = [
  {
    title: 'since reports a removed entry that precedes a clock step',
    async run() {
      const log = await trimDated([50, 20, 21, 60], 2);
      assert.equal(await scanPeriod(log, { sinceMs: toMs(50) }), 'forgotten');
      assert.deepEqual(await scanPeriod(log, { sinceMs: toMs(51) }), [4]);
    },
  },
  {
    title: 'until reports a removed entry that follows a clock step',
    async run() {
      const log = await trimDated([-50, 20, 60], 3);
      assert.equal(await scanPeriod(log, { untilMs: toMs(21) }), 'forgotten');
      assert.deepEqual(await scanPeriod(log, { untilMs: toMs(20) }), []);
    },
  },
  {
    title: 'merged clock steps hide no removed entry',
    async run() {
      const later = Array.from({ length: clockStepsMax }, () => [-41, -40]);
      const early = await trimDated([50, -30, ...later.flat(), 60], 2);
      assert.equal(await scanPeriod(early, { sinceMs: toMs(50) }), 'forgotten');
      const late = await trimDated([-50, -45, 20, ...later.flat(), 60], 4);
      assert.equal(await scanPeriod(late, { untilMs: toMs(21) }), 'forgotten');
    },
  },
];

export const selectionCases: readonly Case[] = [...orderedCases, ...clockCases];
