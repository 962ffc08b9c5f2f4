import test from 'ava';
import type { FieldCodecs } from '../../src/common/codec/codec.ts';
import type { OperationRule } from '../../src/machines/contract/machine.ts';
import type { WhenFull } from '../../src/machines/contract/when-full.ts';
import { machines } from '../../src/machines/runtime/registry.ts';

type Rule = OperationRule<FieldCodecs, FieldCodecs>;
/** The fields that an object of this type may lack. */
type Omissible<Type> = {
  [Key in keyof Type]-?: Omit<Type, Key> extends Type ? Key : never;
}[keyof Type];

test('an operation that omits a rule does not compile', t => {
  // The compiler checks these two lines. The two fields only refine `since` and `permission`.
  const omissible: Record<Omissible<Rule> | Omissible<WhenFull<unknown>>, true> = {
    inputLevel: true,
    permissionToRun: true,
  };
  // @ts-expect-error: `proposedBy` is missing
  const complete = (rule: Omit<Rule, 'proposedBy'>): Rule => rule;

  const rules = machines.flatMap(({ operations }) => Object.values(operations).map(complete));
  const listFields = (rule: Rule) => Object.keys(rule).filter(key => !(key in omissible));
  t.is(
    new Set(
      rules.map(rule =>
        listFields(rule)
          .toSorted((a, b) => a.localeCompare(b))
          .join(),
      ),
    ).size,
    1,
  );
});

test('no operation is older than its machine', t => {
  for (const { name, since, operations } of machines) {
    for (const [key, rule] of Object.entries(operations))
      t.true(rule.since >= since, `${name}.${key}`);
  }
});
