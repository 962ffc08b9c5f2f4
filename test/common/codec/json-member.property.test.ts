import test from 'ava';
import * as fc from 'fast-check';
import { findJsonMember } from '../../../src/common/codec/json-member.ts';

const member = (json: string, name: string): string | undefined => {
  const found = findJsonMember(new TextEncoder().encode(json), name);
  return found && new TextDecoder().decode(found);
};

test("findJsonMember returns a member's value verbatim, and picks the last one if the name is repeated", t => {
  const json = ' {"a" : [1, {"b":2}] , "\\u0062": 12345678901234567890 ,"a":"x,\\"}"}\n';
  t.is(member(json, 'a'), '"x,\\"}"');
  t.is(member(json, 'b'), '12345678901234567890');
  t.is(member(json, 'c'), undefined);
  t.is(member('{}', 'a'), undefined);
});

test('findJsonMember agrees with JSON.parse for arbitrary objects', async t => {
  await t.notThrowsAsync(
    fc.assert(
      fc.property(fc.dictionary(fc.string(), fc.jsonValue()), fc.nat(3), (values, indent) => {
        const json = JSON.stringify(values, undefined, indent);
        for (const [name, value] of Object.entries(JSON.parse(json))) {
          t.deepEqual(JSON.parse(member(json, name) ?? 'null'), value);
        }
      }),
      { numRuns: 300 },
    ),
  );
});
