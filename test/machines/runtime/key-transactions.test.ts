import test from 'ava';
import { encodeUtf8, endOfKey, toByteString } from '../../../src/common/codec/byte-string.ts';
import type { Condition } from '../../../src/machines/runtime/registry.ts';
import { incrementKey, putKey } from '../../fixtures/commands.ts';
import { acquire, LogHarness } from './log-harness.ts';

const createLog = (): LogHarness => {
  const log = new LogHarness();
  log.open();
  return log;
};
const singleKey = (key: string) => ({ start: encodeUtf8(key), end: endOfKey(encodeUtf8(key)) });

test("conditions on a key's value, version or revision select the success or failure branch of a transaction", t => {
  const log = createLog();
  log.do(putKey('a', '5'));
  const branch = (condition: Condition): boolean | undefined => {
    const result = log.transact({ compare: [condition] });
    return result.type === 'done' ? result.succeeded : undefined;
  };
  const value = (key: string, is: '=' | '!=' | '<' | '>', text: string) =>
    branch({ on: 'keys.value', ...singleKey(key), is, value: encodeUtf8(text) });
  t.true(branch({ on: 'keys.version', ...singleKey('a'), is: '=', number: 1 }));
  t.true(branch({ on: 'keys.modRevision', ...singleKey('absent'), is: '=', number: 0 }));
  t.false(branch({ on: 'keys.createRevision', ...singleKey('a'), is: '<', number: 1 }));
  t.true(value('a', '>', '4'));
  for (const text of ['', 'a', '\u00ff']) {
    t.true(value('absent', '!=', text));
    for (const is of ['=', '<', '>'] as const) t.false(value('absent', is, text), `${is} ${text}`);
  }
});

test('a transaction whose condition is false applies its failure operations and none of its success operations', t => {
  const log = createLog();
  const compare = [{ on: 'keys.version', ...singleKey('a'), is: '=', number: 1 } as const];
  const result = log.transact({
    compare,
    success: [putKey('b', '1')],
    failure: [putKey('a', '1')],
  });
  t.like(result, { type: 'done', succeeded: false });
  t.is(log.value('b'), undefined);
  t.is(log.value('a'), '1');
});

test('incrementing a key preserves its lease', t => {
  const log = createLog();
  log.do({ op: 'leases.grant', ttlMs: 1000 }, { ...putKey('n', '1'), lease: 1 } as never);
  t.like(log.do(incrementKey('n', 1)), [{ item: { value: '2', version: 2, lease: 1 } }]);
  log.do({ op: 'leases.revoke', leases: [1] });
  t.like(log.do(incrementKey('n', 5)), [{ item: { value: '5', version: 1, lease: undefined } }]);
});

test('acquiring a lock again as its holder keeps the fencing token and never shortens the TTL', t => {
  const log = createLog();
  const [first] = log.do(acquire('l', 'x', 1000));
  t.like(log.do(acquire('l', 'x', 50)), [{ ...first, ttlMs: 1000 }]);
  t.like(log.transact({ success: [acquire('l', 'y')] }), { reason: 'lockHeld' });
});

test('binary keys and values survive a snapshot unchanged', t => {
  const log = createLog();
  const allByteValues = toByteString(
    Uint8Array.from({ length: 256 }, (_, byte) => (byte + 1) % 256),
  );
  log.do({ ...putKey('', ''), key: allByteValues, value: allByteValues } as never);
  log.restart();
  t.is(log.keys.keys.get(allByteValues)?.value, allByteValues);
});
