import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
  QueryResult,
} from '../../machines/runtime/registry.ts';

/* The calls with which the gateway and the gRPC backend run the requests of this folder. */

export type Execute = (operation: Operation) => Promise<OperationResult | undefined>;

export type Query = <Name extends QueryName>(
  name: Name,
  fields: QueryFields<Name>,
) => Promise<QueryResult<Name>>;
