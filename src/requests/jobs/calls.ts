import { ClusterError } from '../../common/errors/cluster-error.ts';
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

/** Falls back on `older` if a server of the previous release, or a held level, refuses the request. */
export const orOlder = <Result>(
  request: Promise<Result>,
  older: () => Promise<Result>,
): Promise<Result> =>
  request.catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'level') return older();
    throw error;
  });
