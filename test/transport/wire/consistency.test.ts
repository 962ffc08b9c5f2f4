import test from 'ava';
import { Consistency } from '../../../src/transport/generated/gossipraft/Consistency.ts';
import { readConsistency, writeConsistency } from '../../../src/transport/wire/consistency.ts';

test('every protobuf consistency level round-trips', t => {
  for (const wireName of Object.values(Consistency)) {
    const consistency = readConsistency(wireName);
    t.truthy(consistency, wireName);
    if (consistency !== undefined) t.is(writeConsistency(consistency), wireName);
  }
});

test('an unknown consistency level decodes to undefined', t => {
  for (const wireName of ['', '4', 'CONSISTENCY_STRONGEST', 'constructor']) {
    t.is(readConsistency(wireName), undefined, wireName);
  }
});
