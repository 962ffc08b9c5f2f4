import test from 'ava';
import { Consistency } from '../../../src/transport/generated/gossipraft/Consistency.ts';
import { readConsistency, writeConsistency } from '../../../src/transport/wire/consistency.ts';

test('readConsistency and writeConsistency convert every protobuf read consistency level to its internal name and back', t => {
  for (const wireName of Object.values(Consistency)) {
    const consistency = readConsistency(wireName);
    t.truthy(consistency, wireName);
    if (consistency !== undefined) t.is(writeConsistency(consistency), wireName);
  }
});

test('readConsistency returns undefined for an unknown read consistency level', t => {
  for (const wireName of ['', '4', 'CONSISTENCY_STRONGEST', 'constructor']) {
    t.is(readConsistency(wireName), undefined, wireName);
  }
});
