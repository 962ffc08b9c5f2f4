import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decode, encode, type FieldShapes, type Shape } from '../../common/codec/codec.ts';
import { fields } from '../../common/codec/codecs.ts';
import type { States } from '../contract/draft.ts';
import type { ChangesRule, Machine, QueryRule, QueryView } from '../contract/machine.ts';
import {
  machines,
  type QueryAnswer,
  type QueryFields,
  type QueryName,
  type WatchChange,
  type WatchFilter,
  type WatchName,
} from './registry.ts';

/* Encodes and dispatches queries and watches by name, so new machines need no protocol change. */

type Rule = QueryRule<object, FieldShapes, FieldShapes> & {
  readonly machine: Machine;
  readonly takesShape: Shape<unknown>;
  readonly givesShape: Shape<unknown>;
};

const rules: ReadonlyMap<string, Rule> = new Map(
  machines.flatMap(machine =>
    Object.entries(machine.queries).map(([name, rule]) => [
      `${machine.name}.${name}`,
      { ...rule, machine, takesShape: fields(rule.takes), givesShape: fields(rule.gives) },
    ]),
  ),
);

function ruleOf(name: string): Rule {
  const rule = rules.get(name);
  if (rule === undefined) throw new MalformedBytes(`unknown query "${name.slice(0, 64)}"`);
  return rule;
}

export const queryNames: readonly string[] = [...rules.keys()];
export const queryCodec = (name: string): Shape<unknown> => ruleOf(name).takesShape;

export const encodeQuery = <Name extends QueryName>(name: Name, query: QueryFields<Name>): Buffer =>
  encode(ruleOf(name).takesShape, query);

/** Throws `MalformedBytes` for invalid bytes or an unknown query name. */
export const decodeQuery = <Name extends QueryName>(
  name: Name,
  bytes: Uint8Array,
): QueryFields<Name> => decode(ruleOf(name).takesShape, bytes) as QueryFields<Name>;

export const encodeAnswer = <Name extends QueryName>(
  name: Name,
  answer: QueryAnswer<Name>,
): Buffer => encode(ruleOf(name).givesShape, answer);

/** Throws `MalformedBytes` for invalid bytes. */
export const decodeAnswer = <Name extends QueryName>(
  name: Name,
  bytes: Uint8Array,
): QueryAnswer<Name> => decode(ruleOf(name).givesShape, bytes) as QueryAnswer<Name>;

/** Formats a query for logging. */
export function queryText<Name extends QueryName>(name: Name, query: QueryFields<Name>): string {
  return ruleOf(name).text?.(query as Record<string, unknown>) ?? name;
}

/** Runs a query against the given states. May throw `QueryRefused`. */
export function answerQuery<Name extends QueryName>(
  states: States,
  name: Name,
  query: QueryFields<Name>,
  view: QueryView,
): QueryAnswer<Name> {
  const { machine, answer } = ruleOf(name);
  if (answer === undefined)
    throw new RangeError(`query ${name} must be served by the host, not by a state machine`);
  const state = states[machine.name] ?? {};
  return answer(state, query as Record<string, unknown>, view) as QueryAnswer<Name>;
}

type Watchable = {
  readonly machine: Machine;
  readonly rule: ChangesRule<object, FieldShapes, FieldShapes>;
  readonly filterShape: Shape<unknown>;
  readonly changeShape: Shape<unknown>;
};

const watchables: ReadonlyMap<string, Watchable> = new Map(
  machines.flatMap(machine => {
    const { changes: rule } = machine;
    if (rule === undefined) return [];
    const shapes = { filterShape: fields(rule.takes), changeShape: fields(rule.gives) };
    return [[machine.name, { machine, rule, ...shapes }] as const];
  }),
);

function watchableOf(name: string): Watchable {
  const watchable = watchables.get(name);
  if (watchable !== undefined) return watchable;
  throw new MalformedBytes(`"${name.slice(0, 64)}" is not a state machine that can be watched`);
}

export const watchNames: readonly string[] = [...watchables.keys()];
export const filterCodec = (name: string): Shape<unknown> => watchableOf(name).filterShape;

export const encodeFilter = <Name extends WatchName>(
  name: Name,
  filter: WatchFilter<Name>,
): Buffer => encode(watchableOf(name).filterShape, filter);

/** Throws `MalformedBytes` for invalid bytes or an unknown machine name. */
export const decodeFilter = <Name extends WatchName>(
  name: Name,
  bytes: Uint8Array,
): WatchFilter<Name> => decode(watchableOf(name).filterShape, bytes) as WatchFilter<Name>;

export const encodeChange = <Name extends WatchName>(
  name: Name,
  change: WatchChange<Name>,
): Buffer => encode(watchableOf(name).changeShape, change);

/** Throws `MalformedBytes` for invalid bytes. */
export const decodeChange = <Name extends WatchName>(
  name: Name,
  bytes: Uint8Array,
): WatchChange<Name> => decode(watchableOf(name).changeShape, bytes) as WatchChange<Name>;

/** Returns the cursor of a machine's latest change. */
export const placeOf = (states: States, name: WatchName): number => {
  const { machine, rule } = watchableOf(name);
  return rule.place(states[machine.name] ?? {});
};

/** Returns the changes after a cursor. Throws `QueryRefused` if they have been compacted. */
export function changesAfter<Name extends WatchName>(
  states: States,
  name: Name,
  from: { readonly place: number; readonly maxBytes: number },
  filter: WatchFilter<Name>,
  view: QueryView,
): { readonly changes: readonly WatchChange<Name>[]; readonly through: number } {
  const { machine, rule } = watchableOf(name);
  const state = states[machine.name] ?? {};
  const found = rule.after(state, from, filter as Record<string, unknown>, view);
  return found as { changes: readonly WatchChange<Name>[]; through: number };
}
