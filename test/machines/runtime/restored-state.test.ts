import test from 'ava';
import { QueryRefused } from '../../../src/machines/contract/machine.ts';
import { changesAfter, getWatchCursor } from '../../../src/machines/runtime/query.ts';
import type { OperationResult } from '../../../src/machines/runtime/registry.ts';
import {
  createRestoredState,
  restoreBaseIndex,
} from '../../../src/machines/runtime/restored-state.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { acquire, captureRecords, LogHarness, restoreState } from './log-harness.ts';
import { restoreCases } from './restore-cases.ts';

const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
const all = {
  start: '' as never,
  end: '' as never,
  puts: true,
  deletes: true,
  withPrevious: false,
};
const getToken = (answers: readonly OperationResult[], index: number): number =>
  Number((answers[index] as { readonly token?: number }).token);

test('a cluster restored from a backup never reissues session IDs, key revisions or fencing tokens of the original cluster', t => {
  const original = new LogHarness();
  original.open();
  const [, held] = [
    null,
    original.do(putKey('a', '1'), acquire('held', 'x'), acquire('left', 'y')),
  ];
  const backup = captureRecords(original.state);
  // The original cluster keeps issuing revisions after the backup.
  t.like(original.do(putKey('a', '2')), [{ revision: 2 }]);

  const baseIndex = restoreBaseIndex(2);
  const log = new LogHarness(createRestoredState(restoreState(backup, original.state), baseIndex));
  t.is(log.state.appliedIndex, baseIndex);
  const [lost] = log.entry([{ sequence: 9, transaction: { success: [putKey('a', '3')] } }], {
    session: 1,
  });
  t.deepEqual(lost?.result, { type: 'sessionExpired' });
  t.is(log.open(), baseIndex + 2);

  const answers = log.do(putKey('a', '4'), acquire('left', 'y'), acquire('new', 'z'));
  t.like(answers, [{ revision: baseIndex + 1, item: { version: 2, createRevision: 1 } }]);
  // Existing locks keep their tokens, so they can be released. New locks get greater tokens.
  t.is(getToken(answers, 1), getToken(held, 2));
  t.true(getToken(answers, 2) > baseIndex);
  t.like(log.transact({ success: [acquire('held', 'z')] }), { reason: 'lockHeld' });

  for (const cursor of [1, 2, baseIndex - 1]) {
    const from = { cursor, maxBytes: 1000 };
    const error = t.throws(() => changesAfter(log.state.states, 'keys', from, all, view), {
      instanceOf: QueryRefused,
    });
    t.is(error?.reason, 'forgotten', `after ${cursor}`);
  }
  t.is(getWatchCursor(log.state.states, 'keys'), baseIndex + 1);
  const feed = changesAfter(
    log.state.states,
    'keys',
    { cursor: baseIndex, maxBytes: 1000 },
    all,
    view,
  );
  t.is(feed.changes.filter(({ key }) => (key as string) === 'a').length, 1);
});

test('a state restored from a backup, including its idempotency keys, is unchanged by saving and loading a snapshot', t => {
  const log = new LogHarness();
  log.open();
  log.do(putKey('a', '1'), acquire('l', 'x'));
  log.transact({ success: [incrementKey('n', 1)] }, { key: 'order', fingerprint: 'f' });
  log.state = createRestoredState(log.state, restoreBaseIndex(log.state.appliedIndex));
  const recordsBefore = captureRecords(log.state);
  log.restart();
  t.deepEqual(captureRecords(log.state), recordsBefore);
  log.open();
  const again = log.transact(
    { success: [incrementKey('n', 1)] },
    { key: 'order', fingerprint: 'f' },
  );
  t.like(again, { type: 'remembered', isReplay: true, index: 3 });
});

test('restoreBaseIndex skips 1e12 to 2e12 log indexes past the backup, and is still a safe integer after 4,000 restores', t => {
  let index = 0;
  for (let restores = 0; restores < 4000; restores += 1) {
    const baseIndex = restoreBaseIndex(index);
    t.true(baseIndex - index >= 1e12 && baseIndex - index <= 2e12 && baseIndex % 1e12 === 0);
    index = baseIndex + restores;
  }
  t.true(Number.isSafeInteger(index));
});

for (const { title, run } of restoreCases) test(title, t => t.notThrowsAsync(async () => run()));
