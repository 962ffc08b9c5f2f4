import type { z } from 'zod';
import { abortProblem } from '../api/abort-problem.ts';
import { toResultField } from '../api/custom/call-fields.ts';
import type { queryNamesSchema, queryParametersSchema } from '../api/custom/query-fields.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import type { ReadView } from '../client/read/query.ts';

/** Runs a query of a custom state machine. Throws a RequestProblem if the query fails. */
export async function runMachineQuery(
  client: Pick<ClusterClient, 'query'>,
  call: z.output<typeof queryNamesSchema> & { readonly input: string | undefined },
  { minVersion, ...readOptions }: z.output<typeof queryParametersSchema>,
  timeoutMs: number,
): Promise<{ readonly body: { result?: unknown; index: number }; readonly view: ReadView }> {
  const read = { ...call, minVersion };
  const { answer, view } = await client.query('custom.read', read, readOptions, timeoutMs);
  if (answer.failure !== undefined) throw abortProblem(answer.failure);
  return { body: { ...toResultField(answer.result), index: view.appliedIndex }, view };
}
