import type { QueryFields, QueryName, QueryResult } from '../../../machines/runtime/registry.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { ServerContext } from '../../core/server-context.ts';

/** Sees the result of a query before it is sent, and may refuse the query or add to its reply. */
type ResultHandler<Name extends QueryName> = (
  context: ServerContext,
  result: QueryResult<Name>,
  request: { readonly fields: QueryFields<Name>; readonly receivedAtMs: number },
) => { readonly refused?: Refused; readonly jobNotes?: JobNotes[] } | undefined;

export type ResultHandlers = { readonly [Name in QueryName]?: ResultHandler<Name> };
