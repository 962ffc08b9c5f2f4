import type { ValuesOf } from '../../common/codec/codec.ts';
import type { Machine } from '../contract/machine.ts';
import * as list from './built-in.ts';

type Listed = (typeof list)[keyof typeof list];
export type MachineName = Listed['name'];

/** The union of a machine's rules, each tagged with its qualified name, such as `keys.put`. */
type Tagged<Tag extends string, Rules, Fields extends 'takes' | 'gives', Name extends string> = {
  [Rule in keyof Rules & string]: {
    readonly [T in Tag]: `${Name}.${Rule}`;
  } & (Rules[Rule] extends {
    readonly [F in Fields]: infer Shapes;
  }
    ? ValuesOf<Shapes>
    : never);
}[keyof Rules & string];

type OperationsOf<M> = M extends {
  readonly name: infer Name extends string;
  operations: infer Rules;
}
  ? Tagged<'op', Rules, 'takes', Name>
  : never;
type AnswersOf<M> = M extends { readonly name: infer Name extends string; operations: infer Rules }
  ? Tagged<'op', Rules, 'gives', Name>
  : never;
type ConditionsOf<M> = M extends {
  readonly name: infer Name extends string;
  conditions: infer Rules;
}
  ? Tagged<'on', Rules, 'takes', Name>
  : never;

type QueriesOf<M> = M extends { readonly name: infer Name extends string; queries: infer Rules }
  ? { readonly [Rule in keyof Rules & string as `${Name}.${Rule}`]: Rules[Rule] }
  : never;
type Both<Union> = (Union extends unknown ? (one: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;
type QueryRules = Both<QueriesOf<Listed>>;

/** A qualified query name, such as `keys.range` for the query `range` of the machine `keys`. */
export type QueryName = keyof QueryRules & string;
export type QueryFields<Name extends QueryName> = QueryRules[Name] extends {
  readonly takes: infer Shapes;
}
  ? ValuesOf<Shapes>
  : never;
export type QueryAnswer<Name extends QueryName> = QueryRules[Name] extends {
  readonly gives: infer Shapes;
}
  ? ValuesOf<Shapes>
  : never;

type ChangesOf<M> = M extends { readonly name: infer Name extends string; changes: infer Rule }
  ? Rule extends { readonly takes: infer Takes; readonly gives: infer Gives }
    ? {
        readonly [N in Name]: {
          readonly filter: ValuesOf<Takes>;
          readonly change: ValuesOf<Gives>;
        };
      }
    : never
  : never;
type Watched = Both<ChangesOf<Listed>>;

/** A machine whose changes can be watched. */
export type WatchName = keyof Watched & string;
export type WatchFilter<Name extends WatchName> = Watched[Name] extends { filter: infer Filter }
  ? Filter
  : never;
export type WatchChange<Name extends WatchName> = Watched[Name] extends { change: infer Change }
  ? Change
  : never;

/** An operation of any machine, discriminated by `op`. */
export type Operation = OperationsOf<Listed>;
/** The result of an operation, with the same `op`. */
export type Answer = AnswersOf<Listed>;
/** A transaction condition of any machine, discriminated by `on`. */
export type Condition = ConditionsOf<Listed>;

/**
 * All machines in name order. The order must be fixed, because each sees the earlier ones' changes.
 */
export const machines: readonly Machine[] = Object.values(list);

export type ClaimedJob = QueryAnswer<'jobs.claimed'>['jobs'][number];
