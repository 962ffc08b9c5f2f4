import test from 'ava';
import { SpeculativeState } from '../../../src/host/custom/speculative-state.ts';

test('no command runs while large effects wait to be applied or cancelled', t => {
  const speculation = new SpeculativeState(() => ({ records: new Map() }) as never);
  speculation.expect(1, new Map(), 100_000);
  t.true(speculation.room > 0);
  speculation.expect(2, new Map(), 100_000);
  t.is(speculation.room, 0);
  speculation.onApplied(1);
  t.true(speculation.room > 0);
  speculation.expect(3, new Map(), 200_000);
  speculation.cancelFrom(3);
  speculation.onApplied(2);
  t.true(speculation.room > 0);
});
