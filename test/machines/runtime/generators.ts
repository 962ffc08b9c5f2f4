import type { Codec, FieldCodecs } from '../../../src/common/codec/codec.ts';
import { fields } from '../../../src/common/codec/codecs.ts';
import type { Machine, SnapshotRule } from '../../../src/machines/contract/machine.ts';
import type { Command } from '../../../src/machines/runtime/command.ts';
import {
  type Condition,
  machines,
  type Operation,
  type OperationResult,
} from '../../../src/machines/runtime/registry.ts';
import type { Result } from '../../../src/machines/runtime/result.ts';
import type { TransactionResult } from '../../../src/machines/runtime/transaction.ts';
import { generateValue } from '../../common/codec/random-reader.ts';

/** A codec that a machine declares, with its qualified name. */
export type NamedCodec = { readonly name: string; readonly shape: Codec<unknown> };

const collectCodecs = (
  pick: (machine: Machine) => Readonly<Record<string, FieldCodecs | undefined>>,
): readonly NamedCodec[] =>
  machines.flatMap(machine =>
    Object.entries(pick(machine)).flatMap(([name, codecs]) =>
      codecs === undefined
        ? []
        : [{ name: `${machine.name}.${name}`, shape: fields(codecs) as Codec<unknown> }],
    ),
  );

const mapRules = <Rule>(
  rules: Readonly<Record<string, Rule>>,
  select: (rule: Rule) => FieldCodecs,
): Readonly<Record<string, FieldCodecs>> =>
  Object.fromEntries(Object.entries(rules).map(([name, rule]) => [name, select(rule)]));

export const operations = collectCodecs(machine =>
  mapRules(machine.operations, ({ input }) => input),
);
export const operationResults = collectCodecs(machine =>
  mapRules(machine.operations, ({ output }) => output),
);
export const conditions = collectCodecs(machine =>
  mapRules(machine.conditions, ({ input }) => input),
);
export const queries = collectCodecs(machine => mapRules(machine.queries, ({ input }) => input));
export const queryResults = collectCodecs(machine =>
  mapRules(machine.queries, ({ output }) => output),
);
export const changes = collectCodecs(({ changes: rule }) => ({
  filter: rule?.input,
  change: rule?.output,
}));
export const rows: readonly NamedCodec[] = machines.flatMap(({ name, parts }) =>
  Object.entries(parts as Readonly<Record<string, SnapshotRule<unknown>>>).flatMap(
    ([part, rule]) => ('row' in rule ? [{ name: `${name}.${part}`, shape: rule.row }] : []),
  ),
);

/** Generates `count` values from a seed, each with its codec's name in the property `tag`. */
function generateTagged<Value>(
  tag: string,
  all: readonly NamedCodec[],
  seed: number,
  count: number,
): Value[] {
  return Array.from({ length: count }, (_, index) => {
    const { name, shape } = all[(seed + 7 * index) % all.length] as NamedCodec;
    return { ...(generateValue(shape, seed + index) as object), [tag]: name } as Value;
  });
}

export const generateOperations = (seed: number, count: number): readonly Operation[] =>
  generateTagged('op', operations, seed, count);

const generateItem = (seed: number): Extract<Command, { type: 'transact' }>['items'][number] => ({
  sequence: seed,
  idempotency: seed % 2 === 0 ? undefined : { key: `key ${seed}`, fingerprint: `use ${seed}` },
  transaction: {
    compare: generateTagged<Condition>('on', conditions, seed, seed % 3),
    success: generateOperations(seed + 1, seed % 4),
    failure: generateOperations(seed + 2, seed % 2),
  },
});

export function generateCommand(seed: number): Command {
  switch (seed % 8) {
    case 0:
      return { type: 'openSession', nonce: `nonce ${seed}` };
    case 1:
      return { type: 'raiseLevel', level: 1 + seed };
    case 2:
      return { type: 'tick', idempotencyMaxBytes: seed, operations: generateOperations(seed, 3) };
    default: {
      const items = Array.from({ length: seed % 5 }, (_, index) => generateItem(seed + index));
      return { type: 'transact', session: seed, ackedBelow: seed, items };
    }
  }
}

export function generateResult(seed: number): Result {
  const result: TransactionResult =
    seed % 3 === 0
      ? { type: 'aborted', place: seed % 2 === 0 ? undefined : seed, reason: 'lockHeld' }
      : {
          type: 'done',
          succeeded: seed % 2 === 0,
          answers: generateTagged<OperationResult>('op', operationResults, seed, seed % 4),
        };
  switch (seed % 6) {
    case 0:
      return { type: 'keyReused' };
    case 1:
      return { type: 'idempotencyFull' };
    case 2:
      return { type: 'sessionExpired' };
    case 3:
      return result;
    default:
      return { type: 'remembered', result, term: 1, index: seed, isReplay: true, windowMs: seed };
  }
}
