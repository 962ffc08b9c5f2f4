import test from 'ava';
import { QueryRefused } from '../../../src/machines/contract/machine.ts';
import { changesAfter, placeOf } from '../../../src/machines/runtime/query.ts';
import type { Answer } from '../../../src/machines/runtime/registry.ts';
import { floorBeyond, raisedState } from '../../../src/machines/runtime/restored-state.ts';
import { addTo, putKey } from '../../fixtures/commands.ts';
import { acquire, LogOn, recordsOf, restored } from './log-on.ts';

const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
const all = {
  start: '' as never,
  end: '' as never,
  puts: true,
  deletes: true,
  withPrevious: false,
};
const tokenOf = (answers: readonly Answer[], place: number): number =>
  Number((answers[place] as { readonly token?: number }).token);

test('a restored cluster never reuses session IDs, revisions or tokens of the original', t => {
  const old = new LogOn();
  old.open();
  const [, held] = [null, old.do(putKey('a', '1'), acquire('held', 'x'), acquire('left', 'y'))];
  const backup = recordsOf(old.state);
  // The original cluster keeps issuing revisions after the backup.
  t.like(old.do(putKey('a', '2')), [{ revision: 2 }]);

  const floor = floorBeyond(2);
  const log = new LogOn(raisedState(restored(backup, old.state), floor));
  t.is(log.state.appliedIndex, floor);
  const [lost] = log.entry([{ sequence: 9, transaction: { success: [putKey('a', '3')] } }], {
    session: 1,
  });
  t.deepEqual(lost?.result, { type: 'sessionExpired' });
  t.is(log.open(), floor + 2);

  const answers = log.do(putKey('a', '4'), acquire('left', 'y'), acquire('new', 'z'));
  t.like(answers, [{ revision: floor + 1, item: { version: 2, createRevision: 1 } }]);
  // Existing locks keep their tokens, so they can be released. New locks get greater tokens.
  t.is(tokenOf(answers, 1), tokenOf(held, 2));
  t.true(tokenOf(answers, 2) > floor);
  t.like(log.transact({ success: [acquire('held', 'z')] }), { reason: 'lockHeld' });

  for (const place of [1, 2, floor - 1]) {
    const from = { place, maxBytes: 1000 };
    const error = t.throws(() => changesAfter(log.state.states, 'keys', from, all, view), {
      instanceOf: QueryRefused,
    });
    t.is(error?.reason, 'forgotten', `after ${place}`);
  }
  t.is(placeOf(log.state.states, 'keys'), floor + 1);
  const told = changesAfter(log.state.states, 'keys', { place: floor, maxBytes: 1000 }, all, view);
  t.is(told.changes.filter(({ key }) => (key as string) === 'a').length, 1);
});

test('a state restored from a backup round-trips through a snapshot', t => {
  const log = new LogOn();
  log.open();
  log.do(putKey('a', '1'), acquire('l', 'x'));
  log.transact({ success: [addTo('n', 1)] }, { key: 'order', fingerprint: 'f' });
  log.state = raisedState(log.state, floorBeyond(log.state.appliedIndex));
  const before = recordsOf(log.state);
  log.restart();
  t.deepEqual(recordsOf(log.state), before);
  log.open();
  const again = log.transact({ success: [addTo('n', 1)] }, { key: 'order', fingerprint: 'f' });
  t.like(again, { type: 'remembered', isReplay: true, index: 3 });
});

test('the base index stays 1e12 to 2e12 above the backup index over 4000 restores', t => {
  let index = 0;
  for (let restores = 0; restores < 4000; restores += 1) {
    const floor = floorBeyond(index);
    t.true(floor - index >= 1e12 && floor - index <= 2e12 && floor % 1e12 === 0);
    index = floor + restores;
  }
  t.true(Number.isSafeInteger(index));
});
