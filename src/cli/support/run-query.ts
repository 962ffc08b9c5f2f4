import type { ClusterClient } from '../../client/cluster-client.ts';
import type { QueryFields, QueryName, QueryResult } from '../../machines/runtime/registry.ts';
import { commandTimeoutMs } from './command-timeout.ts';

/** Runs a linearizable query on the leader and returns its answer. */
export const runQuery = async <Name extends QueryName>(
  client: Pick<ClusterClient, 'query'>,
  name: Name,
  fields: QueryFields<Name>,
): Promise<QueryResult<Name>> =>
  (await client.query(name, fields, { consistency: 'lease' }, commandTimeoutMs)).answer;
