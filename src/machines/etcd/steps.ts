import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Codec, FieldCodecs, ValuesOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  integer,
  list,
  oneOf,
  optional,
} from '../../common/codec/codecs.ts';
import { keyCodec, rangeBoundCodec } from '../kv/item.ts';
import { firstUserKey, type KeyBounds } from '../kv/reserved.ts';
import { etcdLeaseIdCodec } from '../leases/aliases.ts';

/*
 * An etcd transaction is a tree. The log stores it as a flat list of steps in execution order, each
 * naming the branch that contains it, so that neither decoding nor applying needs recursion.
 */

/** Maximum number of steps and comparisons in one transaction. */
export const stepsMax = 10_000;
/** The branch of the outermost steps, which always run. */
export const rootBranch = 0;

/** Returns the number of the success or failure branch of the `txn` step at `index`. */
export const branchOf = (index: number, succeeded: boolean): number =>
  2 * index + (succeeded ? 1 : 2);

const bounds = { start: rangeBoundCodec, end: rangeBoundCodec };
const comparison = { ...bounds, is: enumeration('=', '!=', '<', '>') };
const numericComparison = { ...comparison, number: integer };

const comparisonFields = {
  version: numericComparison,
  createRevision: numericComparison,
  modRevision: numericComparison,
  value: { ...comparison, value: byteString() },
  lease: { ...comparison, id: etcdLeaseIdCodec },
};
export type Comparison = Tagged<'target', typeof comparisonFields>;

const stepFields = {
  txn: {
    branch: count(),
    compare: list(tagged('target', comparisonFields), { max: stepsMax }),
  },
  range: {
    branch: count(),
    ...bounds,
    /** 0 reads the newest state, including the changes of earlier steps. */
    revision: count(),
    /** Whether the keys must be sorted in memory, which limits their number. */
    isSorted: flag,
  },
  put: {
    branch: count(),
    key: keyCodec,
    /** Undefined keeps the key's value and content type. */
    value: optional(byteString()),
    /** Undefined keeps the key's lease. */
    lease: optional(etcdLeaseIdCodec),
    wantsPrevious: flag,
  },
  delete: { branch: count(), ...bounds, wantsPrevious: flag },
};
export type Step = Tagged<'kind', typeof stepFields>;
export type StepOf<Kind extends Step['kind']> = Extract<Step, { readonly kind: Kind }>;
export const stepsCodec = list(tagged('kind', stepFields), { max: stepsMax });

export const isWrite = ({ kind }: Step): boolean => kind === 'put' || kind === 'delete';

const emptyBounds: KeyBounds = { start: firstUserKey, end: firstUserKey };

/** Narrows bounds to the user keys, so that no range reaches the keys that store locks. */
export function toUserBounds({ start, end }: KeyBounds): KeyBounds {
  const userStart: ByteString = start < firstUserKey ? firstUserKey : start;
  return end !== '' && end <= userStart ? emptyBounds : { start: userStart, end };
}

type Tagged<Tag extends string, Variants> = {
  [Name in keyof Variants]: { readonly [T in Tag]: Name } & ValuesOf<Variants[Name]>;
}[keyof Variants];

/** A union whose variants are numbered in declaration order, which is part of the log format. */
function tagged<Tag extends string, Variants extends Record<string, FieldCodecs>>(
  tag: Tag,
  variants: Variants,
): Codec<Tagged<Tag, Variants>> {
  const numbered = Object.entries(variants).map(([name, codecs], index) => [
    name,
    { code: index + 1, shape: fields(codecs) },
  ]);
  return oneOf<Record<Tag, string>>(tag, Object.fromEntries(numbered)) as Codec<never>;
}
