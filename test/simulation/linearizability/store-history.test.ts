import test from 'ava';
import { judge, type Timed } from '../../../src/simulation/linearizability/checker.ts';
import { StoreKind } from '../../../src/simulation/linearizability/store-model.ts';
import type {
  StoreOperation,
  StoreRange,
  StoreRow,
  StoreStep,
  StoreTransaction,
} from '../../../src/simulation/linearizability/store-operations.ts';
import { everything, playedHistory } from '../played-store.ts';

type History = readonly Timed<StoreOperation>[];

const judged = (history: History, clockDrift = 0) =>
  judge(new StoreKind(history, clockDrift), history, 2_000_000);

test('what a store has really done is always accepted', t => {
  for (let seed = 0; seed < 60; seed += 1) {
    const judgement = judged(playedHistory(seed, 250));
    t.is(judgement.type, 'linearizable', `seed ${seed}: ${JSON.stringify(judgement)}`);
  }
});

const from = (calledAt: number, returnedAt: number | undefined, operation: StoreOperation) => ({
  calledAt,
  returnedAt,
  operation,
});
const put = (key: string, value: string, lease?: number): StoreStep => ({
  type: 'put',
  key,
  value,
  lease,
});
const open = (...steps: StoreStep[]): StoreTransaction => ({
  type: 'transaction',
  when: [],
  steps,
  told: undefined,
});
/** A transaction that has made a revision. */
const made = (revision: number | undefined, ...steps: StoreStep[]): StoreTransaction => ({
  ...open(...steps),
  told: { type: 'done', succeeded: true, revision, found: [] },
});
const row = (key: string, value: string, revision: number, lease = 0): StoreRow => ({
  key,
  value,
  revision,
  lease,
});
const shown = (revision: number, rows: readonly StoreRow[], bounds: StoreRange = everything) =>
  ({ type: 'range', ...bounds, isPast: false, revision, count: rows.length, rows }) as const;
const past = (revision: number, rows: readonly StoreRow[]) =>
  ({ ...shown(revision, rows), isPast: true }) as const;
const grant = (lease: number, ttlMs = 100) => ({ type: 'grant', lease, ttlMs }) as const;
const kept = (lease: number, aliveMs = 100) => ({ type: 'keepAlive', lease, aliveMs }) as const;
const over = (lease: number) => ({ type: 'keepAlive', lease, aliveMs: undefined }) as const;
const left = (lease: number, aliveMs: number) => ({ type: 'timeToLive', lease, aliveMs }) as const;
const aborted = (...steps: StoreStep[]): StoreTransaction => ({
  ...open(...steps),
  told: { type: 'aborted' },
});
const revoked = (lease: number, ended = 1): StoreTransaction => ({
  ...open({ type: 'revoke', lease }),
  told: { type: 'done', succeeded: true, revision: undefined, found: [ended] },
});

/** One thing after the other, ten milliseconds apart. */
const inTurn = (...operations: readonly StoreOperation[]): History =>
  operations.map((operation, place) => from(10 * place, 10 * place + 5, operation));

const a1 = row('a', '1', 1);
const b1 = row('b', '1', 1);
const both = made(1, put('a', '1'), put('b', '1'));
const [a2, b2] = [row('a', '2', 2), row('b', '2', 2)];
const bothAgain = made(2, put('a', '2'), put('b', '2'));

const good: Readonly<Record<string, History>> = {
  'a range that is read while two keys are written shows none of them': [
    from(0, 100, both),
    from(10, 20, shown(0, [])),
  ],
  'or both': [from(0, 100, both), from(10, 20, shown(1, [a1, b1]))],
  'a write without an answer happens much later': [
    from(0, undefined, open(put('a', '1'))),
    from(100, 110, shown(0, [])),
    from(120, 130, shown(1, [a1])),
  ],
  'or never': [
    from(0, undefined, open(put('a', '1'))),
    from(100, 110, made(1, put('b', '1'))),
    from(120, 130, shown(1, [b1])),
  ],
  'a lease is seen to be over when its time is': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(100, 106, shown(2, [])),
    from(110, 115, over(1)),
  ],
  'a lease ends late': [...inTurn(grant(1)), from(500, 505, kept(1)), from(590, 610, over(1))],
  'two leases end at once, at one revision': [
    ...inTurn(grant(1), grant(2), made(1, put('a', '1', 1)), made(2, put('b', '2', 2))),
    from(300, 305, shown(3, [])),
  ],
  'two leases end one after the other': [
    ...inTurn(grant(1), grant(2), made(1, put('a', '1', 1)), made(2, put('b', '2', 2))),
    from(300, 305, shown(3, [row('b', '2', 2, 2)])),
    from(310, 315, shown(4, [])),
  ],
  'what expired has a revision, and the write of the same entry the next one': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(100, 120, made(3, put('b', '1'))),
    from(130, 135, past(2, [])),
    from(140, 145, shown(3, [row('b', '1', 3)])),
  ],
  'a key of a lease that was written anew without it stays': [
    ...inTurn(grant(1), made(1, put('a', '1', 1)), made(2, put('a', '2'))),
    from(300, 305, over(1)),
    from(310, 315, shown(2, [row('a', '2', 2)])),
  ],
  'a key with a time to live of its own goes': [
    from(0, 5, made(1, { type: 'put', key: 'a', value: '1', ttlMs: 100 })),
    from(98, 103, shown(2, [])),
  ],
};

const bad: Readonly<Record<string, History>> = {
  'half of a transaction': [from(0, 100, both), from(10, 20, shown(1, [a1]))],
  'half of a transaction and the rest of the one before': inTurn(
    both,
    bothAgain,
    shown(2, [a2, b1]),
  ),
  'half of a transaction that was not answered': [
    from(0, undefined, open(put('a', '1'), put('b', '1'))),
    from(10, 20, shown(1, [b1])),
  ],
  'a range from a deposed leader': inTurn(both, bothAgain, shown(1, [a1, b1])),
  'a later range of an older revision': [
    from(0, 100, both),
    from(10, 20, shown(1, [a1, b1])),
    from(30, 40, shown(0, [])),
  ],
  'an older content with the newest revision': inTurn(both, bothAgain, shown(2, [a1, b1])),
  'a count that leaves one out': inTurn(both, { ...shown(1, []), count: 1, rows: undefined }),
  'a revision that nobody has made': inTurn(both, made(3, put('a', '2'))),
  'two writes of one revision': inTurn(both, made(1, put('a', '2'))),
  'a lease that ends early': [...inTurn(grant(1)), from(50, 90, over(1))],
  'a key that goes before its lease': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(50, 90, shown(2, [])),
  ],
  'a lease that ends early after it was kept alive': [
    ...inTurn(grant(1)),
    from(80, 90, kept(1)),
    from(120, 170, over(1)),
  ],
  'a lease that ends before what it was said to have left': [
    ...inTurn(grant(1)),
    from(300, 301, left(1, 80)),
    from(310, 370, over(1)),
  ],
  'a write that is refused although its lease lives': inTurn(grant(1), aborted(put('a', '1', 1))),
  'a lease that is over and lives again': [
    ...inTurn(grant(1)),
    from(200, 210, over(1)),
    from(220, 230, kept(1)),
  ],
  'a revoked lease that lives': inTurn(grant(1), revoked(1), kept(1)),
  'a revoked lease that takes a key': inTurn(grant(1), revoked(1), made(1, put('a', '1', 1))),
  'a lease that is revoked twice': inTurn(grant(1), revoked(1), revoked(1)),
  'a lease that was over when it was revoked, and whose key stays': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(200, 210, revoked(1, 0)),
    from(220, 230, shown(1, [row('a', '1', 1, 1)])),
  ],
  'one key of a lease that goes without the other': [
    ...inTurn(grant(1), made(1, put('a', '1', 1), put('b', '1', 1))),
    from(200, 210, shown(2, [row('b', '1', 1, 1)])),
  ],
  'what expired, still seen at the revision of the same entry behind it': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(200, 210, made(3, put('b', '1'))),
    from(220, 230, past(3, [row('a', '1', 1, 1), row('b', '1', 3)])),
  ],
  'what expired and the command of the same entry at one revision': [
    ...inTurn(grant(1), made(1, put('a', '1', 1))),
    from(200, 210, made(2, put('b', '1'))),
    from(220, 230, shown(2, [row('b', '1', 2)])),
  ],
  'a past that was another one': [
    ...inTurn(both, bothAgain, shown(2, [a2, b2])),
    from(50, 60, past(1, [a1])),
  ],
  'two leases with numbers that do not grow': inTurn(grant(2), grant(1)),
};

for (const [name, history] of Object.entries(good)) {
  test(`it accepts: ${name}`, t => {
    const judgement = judged(history);
    t.is(judgement.type, 'linearizable', JSON.stringify(judgement));
  });
}

for (const [name, history] of Object.entries(bad)) {
  test(`it rejects ${name}`, t => {
    const judgement = judged(history);
    t.is(judgement.type, 'violated');
    t.regex('detail' in judgement ? judgement.detail : '', /behind them is no place for: \{/);
  });
}

test('a fast clock may end a lease so much earlier, and no earlier', t => {
  const history = [...inTurn(grant(1)), from(80, 92, over(1))];
  t.is(judged(history, 0.1).type, 'linearizable');
  t.is(judged(history, 0.01).type, 'violated');
});

/** Lies about what was really done, for which there is always occasion. */
const lies: Readonly<Record<string, (history: History) => History>> = {
  'a stale range': history => {
    const end = 1e6;
    const newest = Math.max(...history.map(({ operation }) => revisionOf(operation)));
    return [...history, from(end, end + 1, shown(newest - 3, []))];
  },
  'a row out of nowhere': history =>
    history.map(timed => {
      const { operation } = timed;
      if (operation.type !== 'range' || operation.rows === undefined) return timed;
      const rows = [...operation.rows, row('e', 'phantom', 1)];
      return { ...timed, operation: { ...operation, rows, count: rows.length } };
    }),
  'a lease that lives again': history => {
    const seen = history.find(
      ({ operation }) => operation.type === 'keepAlive' && operation.aliveMs === undefined,
    );
    const lease = seen?.operation.type === 'keepAlive' ? seen.operation.lease : 1;
    return [...history, from(1e6, 1e6 + 1, over(lease)), from(2e6, 2e6 + 1, kept(lease))];
  },
};

const revisionOf = (operation: StoreOperation): number =>
  operation.type === 'range' ? (operation.revision ?? 0) : 0;

for (const [name, lie] of Object.entries(lies)) {
  test(`among much that is true it finds ${name}`, t => {
    for (let seed = 0; seed < 8; seed += 1) {
      t.is(judged(lie(playedHistory(seed, 200))).type, 'violated', `seed ${seed}`);
    }
  });
}

test('a search that ends without an answer says so in a sentence', t => {
  const history = playedHistory(1, 200);
  const judgement = judge(new StoreKind(history, 0), history, 50);
  t.is(judgement.type, 'undecided');
  t.regex(
    'detail' in judgement ? judgement.detail : '',
    /^no verdict after 50 steps, which is all/,
  );
});
