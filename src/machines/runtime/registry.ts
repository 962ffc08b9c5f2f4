import type { ValuesOf } from '../../common/codec/codec.ts';
import type { Machine } from '../contract/machine.ts';
import * as list from './built-in.ts';

type RegisteredMachine = (typeof list)[keyof typeof list];
export type MachineName = RegisteredMachine['name'];

/** The union of a machine's rules, each tagged with its qualified name, such as `keys.put`. */
type TaggedRules<
  Tag extends string,
  Rules,
  Fields extends 'input' | 'output',
  Name extends string,
> = {
  [Rule in keyof Rules & string]: {
    readonly [T in Tag]: `${Name}.${Rule}`;
  } & (Rules[Rule] extends {
    readonly [F in Fields]: infer Codecs;
  }
    ? ValuesOf<Codecs>
    : never);
}[keyof Rules & string];

type OperationsOf<M> = M extends {
  readonly name: infer Name extends string;
  operations: infer Rules;
}
  ? TaggedRules<'op', Rules, 'input', Name>
  : never;
type ResultsOf<M> = M extends { readonly name: infer Name extends string; operations: infer Rules }
  ? TaggedRules<'op', Rules, 'output', Name>
  : never;
type ConditionsOf<M> = M extends {
  readonly name: infer Name extends string;
  conditions: infer Rules;
}
  ? TaggedRules<'on', Rules, 'input', Name>
  : never;

type QueriesOf<M> = M extends { readonly name: infer Name extends string; queries: infer Rules }
  ? { readonly [Rule in keyof Rules & string as `${Name}.${Rule}`]: Rules[Rule] }
  : never;
type UnionToIntersection<Union> = (
  Union extends unknown
    ? (member: Union) => void
    : never
) extends (all: infer All) => void
  ? All
  : never;
type QueryRules = UnionToIntersection<QueriesOf<RegisteredMachine>>;

/** A qualified query name, such as `keys.range` for the query `range` of the machine `keys`. */
export type QueryName = keyof QueryRules & string;
export type QueryFields<Name extends QueryName> = QueryRules[Name] extends {
  readonly input: infer Codecs;
}
  ? ValuesOf<Codecs>
  : never;
export type QueryResult<Name extends QueryName> = QueryRules[Name] extends {
  readonly output: infer Codecs;
}
  ? ValuesOf<Codecs>
  : never;

type ChangesOf<M> = M extends { readonly name: infer Name extends string; changes: infer Rule }
  ? Rule extends { readonly input: infer Input; readonly output: infer Output }
    ? {
        readonly [N in Name]: {
          readonly filter: ValuesOf<Input>;
          readonly change: ValuesOf<Output>;
        };
      }
    : never
  : never;
type FeedsOf<M> = M extends { readonly name: infer Name extends string; feeds: infer Feeds }
  ? {
      [Feed in keyof Feeds & string]: ChangesOf<{ name: `${Name}.${Feed}`; changes: Feeds[Feed] }>;
    }[keyof Feeds & string]
  : never;
type FeedTypesByMachine = UnionToIntersection<
  ChangesOf<RegisteredMachine> | FeedsOf<RegisteredMachine>
>;

/** A machine whose changes can be watched, or one of its further feeds. */
export type WatchName = keyof FeedTypesByMachine & string;
export type WatchFilter<Name extends WatchName> = FeedTypesByMachine[Name] extends {
  filter: infer Filter;
}
  ? Filter
  : never;
export type WatchChange<Name extends WatchName> = FeedTypesByMachine[Name] extends {
  change: infer Change;
}
  ? Change
  : never;

/** An operation of any machine, discriminated by `op`. */
export type Operation = OperationsOf<RegisteredMachine>;
/** The result of an operation, with the same `op`. */
export type OperationResult = ResultsOf<RegisteredMachine>;
/** A transaction condition of any machine, discriminated by `on`. */
export type Condition = ConditionsOf<RegisteredMachine>;

/**
 * All machines in name order. The order must be fixed, because each sees the earlier ones' changes.
 */
export const machines: readonly Machine[] = Object.values(list);

export type ClaimedJob = QueryResult<'jobs.claimed'>['jobs'][number];
