import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { type Codec, decode, encode, type FieldCodecs } from '../../common/codec/codec.ts';
import { fields } from '../../common/codec/codecs.ts';
import { type Copier, createCopier } from '../../common/codec/copy.ts';
import { type MaybeSteps, runToEnd } from '../../common/steps.ts';
import type { States } from '../contract/draft.ts';
import type {
  ChangeFeedRule,
  ChangeParts,
  Machine,
  QueryContext,
  QueryRule,
} from '../contract/machine.ts';
import type { Permission } from '../contract/permission.ts';
import {
  machines,
  type QueryFields,
  type QueryName,
  type QueryResult,
  type WatchChange,
  type WatchFilter,
  type WatchName,
} from './registry.ts';

/* Encodes and dispatches queries and watches by name, so new machines need no protocol change. */

type RegisteredQuery = QueryRule<object, FieldCodecs, FieldCodecs> & {
  readonly machine: Machine;
  readonly inputCodec: Codec<unknown>;
  readonly outputCodec: Codec<unknown>;
};

const queriesByName: ReadonlyMap<string, RegisteredQuery> = new Map(
  machines.flatMap(machine =>
    Object.entries(machine.queries).map(([name, rule]) => [
      `${machine.name}.${name}`,
      { ...rule, machine, inputCodec: fields(rule.input), outputCodec: fields(rule.output) },
    ]),
  ),
);

function getRule(name: string): RegisteredQuery {
  const rule = queriesByName.get(name);
  if (rule === undefined) throw new MalformedBytes(`unknown query "${name.slice(0, 64)}"`);
  return rule;
}

export const queryNames: readonly string[] = [...queriesByName.keys()];
export const queryCodec = (name: string): Codec<unknown> => getRule(name).inputCodec;

export const queryResultCodec = (name: string): Codec<unknown> => getRule(name).outputCodec;

export const encodeQuery = <Name extends QueryName>(name: Name, query: QueryFields<Name>): Buffer =>
  encode(getRule(name).inputCodec, query);

/** Throws `MalformedBytes` for invalid bytes or an unknown query name. */
export const decodeQuery = <Name extends QueryName>(
  name: Name,
  bytes: Uint8Array,
): QueryFields<Name> => decode(getRule(name).inputCodec, bytes) as QueryFields<Name>;

export const encodeQueryResult = <Name extends QueryName>(
  name: Name,
  result: QueryResult<Name>,
): Buffer => encode(getRule(name).outputCodec, result);

/** Throws `MalformedBytes` for invalid bytes. */
export const decodeQueryResult = <Name extends QueryName>(
  name: Name,
  bytes: Uint8Array,
): QueryResult<Name> => decode(getRule(name).outputCodec, bytes) as QueryResult<Name>;

const resultCopiers = new Map<string, Copier>();

/** Returns what a client would decode from the result's encoding. It shares no object with the state. */
export function copyQueryResult<Name extends QueryName>(
  name: Name,
  result: QueryResult<Name>,
): QueryResult<Name> {
  let copy = resultCopiers.get(name);
  if (copy === undefined) {
    copy = createCopier(getRule(name).outputCodec);
    resultCopiers.set(name, copy);
  }
  return copy(result) as QueryResult<Name>;
}

export const queryPermission = <Name extends QueryName>(
  states: States,
  name: Name,
  query: QueryFields<Name>,
  level: number,
): Permission => getRule(name).permission(query as Record<string, unknown>, states, level);

/** Estimates the rows that a query reads. */
export function queryCost<Name extends QueryName>(
  states: States,
  name: Name,
  query: QueryFields<Name>,
): number {
  const { machine, cost } = getRule(name);
  return cost(states[machine.name] ?? {}, query as Record<string, unknown>, states);
}

/** Formats a query for logging. */
export function formatQuery<Name extends QueryName>(name: Name, query: QueryFields<Name>): string {
  return getRule(name).text?.(query as Record<string, unknown>) ?? name;
}

/** Runs a query against the given states. May throw `QueryRefused`. */
export const executeQuery = <Name extends QueryName>(
  ...parameters: Parameters<typeof startQuery<Name>>
): QueryResult<Name> => runToEnd<QueryResult<Name>>(startQuery(...parameters));

/** Like `executeQuery`, but may return steps. Later changes to the state do not affect them. */
export function startQuery<Name extends QueryName>(
  states: States,
  name: Name,
  query: QueryFields<Name>,
  queryContext: QueryContext,
): MaybeSteps<QueryResult<Name>> {
  const { machine, execute } = getRule(name);
  if (execute === undefined)
    throw new RangeError(`query ${name} must be served by the host, not by a state machine`);
  const state = states[machine.name] ?? {};
  return execute(state, query as Record<string, unknown>, queryContext, states) as MaybeSteps<
    QueryResult<Name>
  >;
}

type RegisteredFeed = {
  readonly machine: Machine;
  readonly rule: ChangeFeedRule<object, FieldCodecs, FieldCodecs>;
  readonly filterCodec: Codec<unknown>;
  readonly changeCodec: Codec<unknown>;
};

const feedsByMachine: ReadonlyMap<string, RegisteredFeed> = new Map(
  machines.flatMap(machine => {
    const { name, changes, feeds = {} } = machine;
    const named = Object.entries(feeds).map(([feed, rule]) => [`${name}.${feed}`, rule] as const);
    return [[name, changes] as const, ...named].flatMap(([watchName, rule]) => {
      if (rule === undefined) return [];
      const codecs = { filterCodec: fields(rule.input), changeCodec: fields(rule.output) };
      return [[watchName, { machine, rule, ...codecs }] as const];
    });
  }),
);

function getFeed(name: string): RegisteredFeed {
  const feed = feedsByMachine.get(name);
  if (feed !== undefined) return feed;
  throw new MalformedBytes(`"${name.slice(0, 64)}" is not a state machine that can be watched`);
}

export const watchNames: readonly string[] = [...feedsByMachine.keys()];
export const filterCodec = (name: string): Codec<unknown> => getFeed(name).filterCodec;

export const encodeFilter = <Name extends WatchName>(
  name: Name,
  filter: WatchFilter<Name>,
): Buffer => encode(getFeed(name).filterCodec, filter);

/** Throws `MalformedBytes` for invalid bytes or an unknown machine name. */
export const decodeFilter = <Name extends WatchName>(
  name: Name,
  bytes: Uint8Array,
): WatchFilter<Name> => decode(getFeed(name).filterCodec, bytes) as WatchFilter<Name>;

export const encodeChange = <Name extends WatchName>(
  name: Name,
  change: WatchChange<Name>,
): Buffer => encode(getFeed(name).changeCodec, change);

/** Throws `MalformedBytes` for invalid bytes. */
export const decodeChange = <Name extends WatchName>(
  name: Name,
  bytes: Uint8Array,
): WatchChange<Name> => decode(getFeed(name).changeCodec, bytes) as WatchChange<Name>;

export const watchPermission = <Name extends WatchName>(
  name: Name,
  filter: WatchFilter<Name>,
): Permission => getFeed(name).rule.permission(filter as Record<string, unknown>);

/** Returns the cursor of a machine's latest change. */
export const getWatchCursor = (states: States, name: WatchName): number => {
  const { machine, rule } = getFeed(name);
  return rule.cursor(states[machine.name] ?? {});
};

/** Returns the changes after a cursor. Throws `QueryRefused` if they have been compacted. */
export function changesAfter<Name extends WatchName>(
  states: States,
  name: Name,
  from: { readonly cursor: number; readonly maxBytes: number },
  filter: WatchFilter<Name>,
  queryContext: QueryContext,
): { readonly changes: readonly WatchChange<Name>[]; readonly through: number } {
  const { machine, rule } = getFeed(name);
  const state = states[machine.name] ?? {};
  const feedPage = rule.after(state, from, filter as Record<string, unknown>, {
    ...queryContext,
    states,
  });
  return feedPage as { changes: readonly WatchChange<Name>[]; through: number };
}

/** Like `changesAfter`, in parts of bounded size. Later changes to the state do not affect them. */
export function* changesInParts<Name extends WatchName>(
  ...[states, name, from, filter, queryContext]: Parameters<typeof changesAfter<Name>>
): ChangeParts<WatchChange<Name>> {
  const { machine, rule } = getFeed(name);
  if (rule.afterInParts === undefined)
    return changesAfter(states, name, from, filter, queryContext);
  const state = states[machine.name] ?? {};
  const parts = rule.afterInParts(state, from, filter as Record<string, unknown>, queryContext);
  return yield* parts as ChangeParts<WatchChange<Name>>;
}
