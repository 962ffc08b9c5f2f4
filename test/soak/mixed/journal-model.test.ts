import test from 'ava';
import { JournalModel, ruleAgeMs } from './journal-model.ts';

/** Appends to the streams from entry 101 on, and trims before entry 104. */
async function setUp(streams = ['events/1', 'trimmed/1', 'trimmed', 'trimmed/1', 'expiring/1']) {
  const clock = { nowMs: 0 };
  const model = new JournalModel(100, () => clock.nowMs);
  const entries = streams.map((stream, index) => ({ seq: 101 + index, stream }));
  for (const { seq, stream } of entries) await model.append(stream, async () => seq);
  await model.trim(104, async () => undefined);
  const checkWithout = (...missing: number[]): string[] =>
    model.check(
      entries.filter(({ seq }) => !missing.includes(seq)),
      model.last,
    );
  return { clock, model, entries, checkWithout };
}

test('a trim must remove exactly the entries of its prefix before its bound', async t => {
  const { checkWithout } = await setUp();
  t.deepEqual(checkWithout(), ['entry 102 of trimmed/1 has returned']);
  t.deepEqual(checkWithout(102), []);
  t.deepEqual(checkWithout(101, 102, 103, 104), [
    'entry 101 of events/1 is lost',
    'entry 103 of trimmed is lost',
    'entry 104 of trimmed/1 is lost',
  ]);
});

test('a trim with a lower bound does not undo an earlier trim', async t => {
  const { model, checkWithout } = await setUp();
  await model.trim(101, async () => undefined);
  t.deepEqual(checkWithout(), ['entry 102 of trimmed/1 has returned']);
  t.deepEqual(checkWithout(102), []);
});

test('an entry under the rule must stay until its age, and never return', async t => {
  const { clock, checkWithout } = await setUp();
  t.deepEqual(checkWithout(102, 105), ['entry 105 of expiring/1 is lost']);
  clock.nowMs = ruleAgeMs;
  t.deepEqual(checkWithout(102), []);
  t.deepEqual(checkWithout(102, 105), []);
  t.deepEqual(checkWithout(102), ['entry 105 of expiring/1 has returned']);
});

test('the limit on the whole journal may drop only its old start', async t => {
  const { model, entries, checkWithout } = await setUp(Array(3000).fill('events/1'));
  t.deepEqual(checkWithout(101, 102, 104), ['entry 104 of events/1 is lost']);
  t.not(model.check(entries.slice(2000), model.last).length, 0);
});

test('a tail may skip only trimmed entries, and repeat none', async t => {
  const { model } = await setUp();
  t.deepEqual(
    [101, 102, 103, 104].map(seq => model.mayFollow(101, seq)),
    [false, true, true, false],
  );
});

test('the consumer counts an unacknowledged append and its copies', async t => {
  const { model } = await setUp();
  const appending = model.append('events/2', async () => 107);
  t.is(model.countConsumed(106), 2);
  await appending;
  t.is(model.countConsumed(model.last), 3);
});
