import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { MachineCommandContext } from '../../../src/machines/contract/definition.ts';
import { parseDefinition } from '../../../src/machines/custom/define.ts';
import { hashValue } from '../../../src/machines/custom/hash-value.ts';
import { storeState } from '../../../src/machines/custom/run.ts';
import { recordsSection } from '../../../src/machines/custom/snapshot.ts';
import { customState } from '../../../src/machines/custom/state.ts';
import { stringifyValue } from '../../../src/machines/custom/stored-value.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import {
  parseCommandLine,
  UnreadableLine,
} from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import { usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import { MissingMachineCode } from '../../../src/machines/runtime/replicated-state.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey } from '../../fixtures/commands.ts';
import { grants } from '../auth/secured-log.ts';
import { activate, call, define, MachineLog } from './machine-log.ts';

type State = { count: number; list: unknown[]; value?: unknown };
type Command = (state: State, input: never, context: MachineCommandContext) => unknown;

const initial: State = { count: 0, list: [] };
const add = (state: State, by = 1): number => {
  state.count += by;
  return state.count;
};
const set = (state: State, value: unknown): void => {
  state.value = value;
};
const counter = define({ initial, commands: { add, set } });
const counterV2 = define({
  version: 2,
  previous: counter,
  initial,
  migrate: (state: State) => ({ ...state, count: 100 * state.count }),
  commands: { add },
});
const withCommand = (run: Command): MachineLog =>
  new MachineLog(define({ initial, commands: { run, add }, queries: { run: run as never } }));

const raise = (thrown: unknown): never => {
  throw thrown;
};
const nest = (levels: number): unknown => (levels === 0 ? 1 : [nest(levels - 1)]);
const double = (times: number): unknown => {
  const half = times === 0 ? {} : double(times - 1);
  return [half, half];
};

/** Each runs after a valid change, which must be discarded too. */
const faultyCommands: readonly (readonly [Command, RegExp])[] = [
  [() => raise(new Error('no')), /^machineFailed - no$/],
  [
    () => raise(Object.assign(new Error('no'), { code: 'sold-out' })),
    /^machineFailed sold-out no$/,
  ],
  [() => raise(null), /^machineFailed - null$/],
  [() => raise(Object.create(null)), /cannot be converted to text/],
  [() => raise(new Error(`\ud800${'x'.repeat(1000)}`)), /^machineFailed - \ufffdx{281}$/],
  [state => set(state, Number.NaN), /state\.value is NaN/],
  [state => set(state, { at: new Date(0) }), /state\.value\.at is an instance of Date/],
  [state => set(state, new Map()), /an instance of Map/],
  [state => set(state, 1n), /a bigint/],
  [state => set(state, add), /a function/],
  [state => set(state, state), /circular/],
  [state => set(state, nest(100)), /more than 100 nested levels/],
  [state => state.list.push(undefined), /state\.list\[0\] is undefined/],
  [state => Reflect.set(state.list, 1, 'gap'), /state\.list\[0\] is undefined/],
  [state => Reflect.set(state.list, 4e9, 'gap'), /beyond the end/],
  [state => Reflect.set(state.list, -1, 0), /cannot have the property "-1"/],
  [state => Object.freeze(state), /cannot be frozen/],
  [state => set(state, Array(200).fill('x'.repeat(1e6))), /would use \d+ bytes of memory/],
  [() => Number.POSITIVE_INFINITY, /result is Infinity/],
  [() => 'é'.repeat(33_000), /more than 65536 bytes/],
  [() => Promise.reject(new Error('later')), /must be synchronous/],
  [state => set(state, Promise.reject(new Error('later'))), /state\.value is a promise/],
];

export const customCases: readonly Case[] = [
  {
    title: 'a command that throws or produces invalid data is rejected with the state unchanged',
    run: async () => {
      for (const [command, reason] of faultyCommands) {
        const log = withCommand((state, input, context) => {
          add(state);
          return command(state, input, context);
        });
        assert.match(log.attempt(call('run')) ?? '', reason);
        assert.equal(log.json, JSON.stringify(initial));
        assert.equal(log.attempt(call('add')), '1');
      }
      // An unhandled rejection would now end the process.
      await setImmediate();
    },
  },
  {
    title: 'a state cannot exceed the depth limit in small steps, even after a snapshot',
    run: () => {
      const log = withCommand((state, isReset: boolean) => set(state, isReset ? 1 : [state.value]));
      for (let round = 0; round < 2; round += 1) {
        log.do(call('run', true));
        for (let depth = 2; depth <= 100; depth += 1) log.do(call('run', false));
        assert.match(log.attempt(call('run', false)) ?? '', /nested levels/);
      }
      log.restart();
      assert.match(log.attempt(call('run', false)) ?? '', /nested levels/);
    },
  },
  {
    title: 'data that was removed does not count towards the depth limit',
    run: () => {
      const shrink = (state: State): void => {
        state.list[0] = 1;
      };
      const wrap = (state: State): void => set(state, [[state.list]]);
      const log = new MachineLog(
        define({ initial: { list: [nest(98)] }, commands: { shrink, wrap } }),
      );
      assert.match(log.attempt(call('wrap')) ?? '', /nested levels/);
      log.do(call('shrink'));
      assert.equal(log.attempt(call('wrap')), undefined);
    },
  },
  {
    title: 'a command that returns a new state instead of changing it is rejected',
    run: () => {
      const reducer = withCommand(state => ({ ...state, count: state.count + 1 }));
      assert.match(reducer.attempt(call('run')) ?? '', /returned a new state/);
      assert.equal(withCommand(state => ({ ...state })).attempt(call('run')), reducer.json);
      assert.equal(withCommand(() => ({ count: 1, list: 2 })).attempt(call('run'))?.[0], '{');
    },
  },
  {
    title: 'a query that changes the state fails, and leaves the state unchanged',
    run: () => {
      const log = withCommand(state => state.list.push(1));
      assert.match(log.query('run') ?? '', /the query modified the state/);
      assert.equal(log.json, JSON.stringify(initial));
      const printed = withCommand(state => inspect(state)).query('run');
      assert.match(printed ?? '', /^"\{ count: 0, list: Proxy\(\[\]\) \}"$/);
    },
  },
  {
    title: 'unknown machines, versions, commands and queries are rejected by name',
    run: () => {
      const log = new MachineLog(counter);
      assert.match(log.attempt(call('toString')) ?? '', /no command "toString".* are add, set$/);
      assert.match(log.query('constructor') ?? '', /has no query "constructor"/);
      assert.match(log.attempt(call('add', 1, 2)) ?? '', /^machineNotFound .* has version 1/);
      const empty = new MachineLog(undefined, { isActive: false });
      assert.match(empty.attempt(call('add')) ?? '', /no server has the state machine "test"/);
    },
  },
  {
    title: 'a command receives the log time and index of its entry',
    run: () => {
      const log = withCommand((_state, _input, context) => context);
      log.wallMs += 250;
      const context = JSON.parse(log.attempt(call('run')) ?? '');
      const { clock, appliedIndex: index } = log.state;
      assert.deepEqual(context, { nowMs: clock.nowMs, wallMs: log.wallMs, index });
    },
  },
  {
    title: 'commands commit atomically with keys, and a retry returns the first result',
    run: () => {
      const log = new MachineLog(counter);
      log.transact({ success: [putKey('k', 'v'), call('add'), call('missing')] });
      log.transact({ success: [call('add'), { op: 'keys.guard', lock: 'l', token: 1 }] });
      assert.deepEqual([log.value('k'), log.record?.revision], [undefined, 0]);
      const transaction = { success: [call('add'), putKey('k', 'v'), call('add')] };
      const send = () => log.transact(transaction, { key: 'once', fingerprint: '' });
      const first = send();
      log.restart();
      assert.deepEqual(send(), { ...first, isReplay: true });
      assert.deepEqual([log.value('k'), log.json], ['v', '{"count":2,"list":[]}']);
    },
  },
  {
    title: 'above the memory quota, a command may shrink the state but not grow it',
    run: () => {
      const log = new MachineLog(counter);
      const before = usedBytes(log.state);
      log.do(call('set', 'x'.repeat(50_000)));
      assert.ok(usedBytes(log.state) > before + 100_000);
      log.run({ type: 'setQuota', quotaBytes: 50_000 });
      assert.match(log.attempt(call('set', 'x'.repeat(50_001))) ?? '', /^quotaExceeded/);
      assert.equal(log.attempt(call('set', 'x'.repeat(49_000))), undefined);
    },
  },
  {
    title: 'a migration applies only to the version and revision on which the leader tried it',
    run: () => {
      const log = new MachineLog(counterV2);
      log.do(call('add'), call('add'));
      log.tick([activate(2, 1)]);
      log.tick([activate(2)]);
      log.tick([activate(1)]);
      assert.deepEqual([log.record?.version, log.attempt(call('add'))], [1, '3']);
      log.tick([activate(2, 3)]);
      log.tick([activate(2, 3)]);
      assert.deepEqual([log.record?.version, log.attempt(call('add', 1, 2))], [2, '301']);
    },
  },
  {
    title: 'a migration that throws in the log leaves the previous version active',
    run: () => {
      const log = new MachineLog({ ...counterV2, migrate: () => raise(new Error('no')) });
      log.tick([activate(2, 0)]);
      assert.deepEqual([log.record?.version, log.attempt(call('add'))], [1, '1']);
    },
  },
  {
    title: 'a replica without the code stops before an entry that needs it, and changes nothing',
    run: () => {
      const fresh = new MachineLog(undefined, { isActive: false });
      assert.throws(
        () => fresh.tick([activate(1)]),
        error => error instanceof MissingMachineCode,
      );
      const log = new MachineLog(counterV2);
      log.state.definitions = [{ ...counterV2, previous: undefined }];
      const { appliedIndex } = log.state;
      for (const branch of ['success', 'failure']) {
        const transaction = { [branch]: [putKey('k', 'v'), call('add')] };
        assert.throws(() => log.transact(transaction), /add version 1 as its "previous"/);
      }
      assert.deepEqual([log.state.appliedIndex, log.value('k')], [appliedIndex, undefined]);
    },
  },
  {
    title: 'a removed machine frees its memory, and only a higher version starts it again',
    run: () => {
      const log = new MachineLog(counterV2);
      log.do(call('add'), call('set', 'x'.repeat(50_000)));
      const before = usedBytes(log.state);
      log.do({ op: 'custom.remove', machine: 'test' });
      assert.ok(usedBytes(log.state) < before - 90_000);
      log.restart();
      log.tick([activate(1)]);
      assert.match(log.attempt(call('add')) ?? '', /was removed/);
      log.tick([activate(2)]);
      assert.equal(log.attempt(call('add')), '1');
    },
  },
  {
    title: 'a snapshot packs the small items of an array into few rows, and restores them in order',
    run: () => {
      const numbers = Array.from({ length: 2500 }, (_, index) => index);
      const log = new MachineLog(counter);
      log.attempt(call('set', [...numbers, 'x'.repeat(300), { a: [null] }, '\ud800', true]));
      const { records } = customState(log.state.states);
      const rows = [...recordsSection.capture(records)];
      assert.ok(rows.length < 20, `${rows.length} rows`);
      const restored = recordsSection.restore(rows).get('test')?.state ?? assert.fail('no state');
      assert.equal(stringifyValue(restored, Number.POSITIVE_INFINITY), log.json);
      assert.equal(restored.bytes, log.record?.state?.bytes);
    },
  },
  {
    title: 'a command cannot modify the initial state in its definition',
    run: () => {
      const reset = (state: State): void => {
        Object.assign(state, definition.initial);
        state.list.push(1);
      };
      const definition = parseDefinition(define({ initial, commands: { reset } }), 'test');
      new MachineLog(definition).attempt(call('reset'));
      assert.deepEqual(definition.initial, initial);
    },
  },
  {
    title: 'different states have different hashes',
    run: () => {
      const values = [0, 1, '1', '', null, true, false, [], {}, [1, 2], [2, 1], [[1], 2], [0]];
      const objects = [{ a: 1, b: 2 }, { a: 2, b: 1 }, { a: 1 }, { b: 1 }, { a: 1.5 }, { a: {} }];
      const all = [...values, ...objects];
      assert.equal(new Set(all.map(value => hashValue(storeState([value])))).size, all.length);
    },
  },
  {
    title: 'a role with a grant on machines needs their feature level',
    run: () => {
      const getLevel = (...granted: string[]): number =>
        requiredFeatureLevel(
          singleOperation({ op: 'auth.putRole', name: 'r', grants: grants(...granted) }),
        );
      assert.equal(getLevel('keys:read', 'machines:read'), featureLevels.customMachines);
      assert.ok(getLevel('keys:read') < featureLevels.customMachines);
    },
  },
  {
    title: 'the text mirror can replay calls, but not across a migration',
    run: () => {
      for (const input of [undefined, '', { text: 'a "b"\n\\ é' }]) {
        const transaction = singleOperation(call('set', input));
        const line = `${formatTransaction(transaction)} 1`;
        assert.deepEqual(parseCommandLine(line), { type: 'transact', transaction });
      }
      const parse = (fromRevision?: number) =>
        parseCommandLine(`${formatTransaction(singleOperation(activate(2, fromRevision)))} 1`);
      assert.equal(parse(), undefined);
      assert.throws(() => parse(0), UnreadableLine);
    },
  },
];

/** Too slow to repeat for every mutant. */
export const expansionCase: Case = {
  title: 'data whose shared references expand exponentially is rejected',
  run: () => {
    const log = withCommand(state => set(state, double(60)));
    assert.match(log.attempt(call('run')) ?? '', /would use more than \d+ bytes/);
  },
};
