import test from 'ava';
import { parseDefinitions } from '../../src/machines/custom/define.ts';
import { defineMachine } from '../../src/sdk/machine.ts';

const valid = { name: 'counter', version: 1, initial: { count: 0 }, commands: {} };
const migrate = (state: unknown): unknown => state;
const chain = (version: number): object =>
  version === 1 ? valid : { ...valid, version, migrate, previous: chain(version - 1) };

test('defineMachine rejects an invalid definition and names the option', t => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ name: 'a/b' }, /name is "a\/b", expected 1 to 64 letters/],
    [{ version: 0 }, /version is 0, expected an integer/],
    [{ version: '1' }, /version is "1"/],
    [{ initial: 0 }, /initial is 0, expected an object or array/],
    [{ initial: { users: new Map() } }, /initial: state\.users is an instance of Map/],
    [{ commands: undefined }, /commands is missing/],
    [{ commands: { add: 1 } }, /commands\.add is 1, expected a function/],
    [{ commands: { 'a b': migrate } }, /commands has the name "a b"/],
    [{ queries: { get: async () => 1 } }, /queries\.get must be a synchronous function/],
    [{ querys: {} }, /unknown option "querys"; did you mean "queries"/],
    [{ version: 2, migrate }, /previous and migrate must be given together/],
    [{ version: 2, previous: valid }, /previous and migrate must be given together/],
    [{ previous: valid, migrate }, /expected "counter" with a version below 1/],
    [{ version: 2, previous: { ...valid, name: 'other' }, migrate }, /previous is "other"/],
    [chain(9), /at most 8 versions/],
  ];
  for (const [fields, message] of cases) {
    const define = () => defineMachine({ ...valid, ...fields });
    t.throws(define, { code: 'invalidArgument', message });
  }
});

test('a definition keeps its own copy of the initial state', t => {
  const initial = { count: 0 };
  const machine = defineMachine({ ...valid, initial });
  initial.count = 1;
  t.deepEqual(machine.initial, { count: 0 });
});

test('a server takes an array of at most 16 machines with distinct names', t => {
  const many = Array.from({ length: 17 }, (_, n) => ({ ...valid, name: `m${n}` }));
  t.is(parseDefinitions(many.slice(1), 'machines').length, 16);
  t.throws(() => parseDefinitions(many, 'machines'), { message: /the limit is 16/ });
  t.throws(() => parseDefinitions(valid, 'machines'), { message: /expected an array/ });
  t.throws(() => parseDefinitions([valid, valid], 'machines'), { message: /two machines named/ });
});
