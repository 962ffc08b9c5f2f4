import test from 'ava';
import * as fc from 'fast-check';
import type { PersistentMap } from '../../../src/common/collections/persistent-map.ts';
import { storeState } from '../../../src/machines/custom/run.ts';
import { createDraft } from '../../../src/machines/custom/value-draft.ts';
import { listKeys } from '../../../src/sdk/machine.ts';

type Table = Record<string, unknown>;

const key = fc.string({ unit: fc.constantFrom('a', 'b', '1', '\0'), maxLength: 3 });
const step = fc.record({
  action: fc.constantFrom('set', 'delete', 'read', 'list'),
  key,
  after: fc.option(key, { nil: undefined }),
  limit: fc.nat(5),
});

test('listKeys returns the same pages for a state and a plain object, between changes', async t => {
  const property = fc.property(fc.array(key), fc.array(step, { maxLength: 40 }), (keys, steps) => {
    const plain: Table = Object.fromEntries(keys.map(name => [name, {}]));
    const tables = [createDraft(storeState(plain)) as Table, plain];
    for (const { action, key, after, limit } of steps) {
      const prefix = key.slice(0, 1);
      const expected = Object.keys(plain)
        .filter(name => name.startsWith(prefix) && (after === undefined || name > after))
        .sort((a, b) => (a < b ? -1 : 1))
        .slice(0, limit);
      const actions = {
        set: (table: Table) => Reflect.set(table, key, 1),
        delete: (table: Table) => delete table[key],
        read: (table: Table) => table[key],
        list: (table: Table) => t.deepEqual(listKeys(table, { prefix, after, limit }), expected),
      };
      for (const table of tables) actions[action](table);
    }
  });
  await t.notThrowsAsync(fc.assert(property));
});

test.serial('a page visits only its own keys, also after many deletions', t => {
  const entries = Array.from({ length: 20_000 }, (_, index) => [`s${100_000 + index}`, index]);
  const state = storeState(Object.fromEntries(entries));
  const prototype: PersistentMap<object> = Object.getPrototypeOf(state.properties);
  const { entries: iterate, without, values } = prototype;
  t.teardown(() => void Object.assign(prototype, { entries: iterate, without, values }));
  let visitCount = 0;
  Object.assign(prototype, {
    *entries(this: typeof prototype, start: string) {
      for (const entry of iterate.call(this, start)) {
        visitCount += 1;
        yield entry;
      }
    },
    without(this: typeof prototype, name: string) {
      visitCount += 1;
      return without.call(this, name);
    },
    values: () => t.fail('all properties were listed'),
  });
  const table = createDraft(state) as Table;
  for (let page = 0; page < 100; page += 1) {
    for (const id of listKeys(table, { limit: 10 })) delete table[id];
  }
  t.deepEqual(listKeys(table, { limit: 1 }), ['s101000']);
  t.true(visitCount <= 100 * (11 + 10) + 2, `${visitCount} visits`);
});

test('listKeys rejects invalid arguments and names them', t => {
  const cases: readonly (readonly [unknown, unknown, RegExp])[] = [
    [[], { limit: 1 }, /the first argument is .* expected an object/],
    [undefined, { limit: 1 }, /the first argument/],
    [{}, undefined, /options is missing/],
    [{}, {}, /limit is missing/],
    [{}, { limit: -1 }, /limit is -1/],
    [{}, { limit: 1, after: 7 }, /after is 7, expected a string/],
    [{}, { limit: 1, prefx: '' }, /did you mean "prefix"/],
  ];
  for (const [object, options, message] of cases) {
    t.throws(() => listKeys(object as never, options as never), {
      code: 'invalidArgument',
      message,
    });
  }
});
