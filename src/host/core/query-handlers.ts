import type { QueryContext } from '../../machines/contract/machine.ts';
import type { QueryFields, QueryName, QueryResult } from '../../machines/runtime/registry.ts';
import type { Consistency } from './read-barrier.ts';

/** Serves a query that needs more than the replicated state. */
export type QueryHandler<Name extends QueryName> = {
  /** Replaces the consistency that the client asked for. */
  readonly consistency?: Consistency;
  /**
   * Runs at the moment that the read barrier allows the read, and must take all that it needs from
   * the state then. The returned function is called only if the read is still valid afterwards.
   */
  start(
    query: QueryFields<Name>,
    read: { readonly view: QueryContext; readonly waitMaxMs: number | undefined },
  ): () => QueryResult<Name> | Promise<QueryResult<Name>>;
};

export type QueryHandlers = { readonly [Name in QueryName]?: QueryHandler<Name> };
