import { conditionRows, operationRows } from './machine-rows.ts';
import { queryRows } from './query-rows.ts';
import { routeRows } from './route-rows.ts';
import type { Load, Row } from './row.ts';
import { etcdRows, rpcRows } from './rpc-rows.ts';

/** Every request that a client can send, by kind. See docs/internals/testing.md. */
export const requestTable = {
  operation: operationRows,
  condition: conditionRows,
  query: queryRows,
  http: routeRows,
  grpc: rpcRows,
  etcd: etcdRows,
} satisfies Record<string, Readonly<Record<string, Row<object>>>>;

export type RequestKind = keyof typeof requestTable;
type Named = { readonly kind: RequestKind; readonly name: string; readonly title: string };
export type NamedLoad = Named & Load<object>;

export const allRows: readonly (Named & Row<object>)[] = Object.entries(requestTable).flatMap(
  ([kind, rows]) =>
    Object.entries<Row<object>>(rows).map(([name, row]) => ({
      kind: kind as RequestKind,
      name,
      title: `${kind} ${name}`,
      ...row,
    })),
);

export const loads = allRows.filter((row): row is NamedLoad => 'input' in row);

/** The rows that the campaign sends. */
export const sentLoads = loads.filter(
  ({ exemption, coveredBy }) => (exemption ?? coveredBy) === undefined,
);
