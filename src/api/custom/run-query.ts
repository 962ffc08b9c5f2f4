import { z } from 'zod';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadView } from '../../client/read/query.ts';
import { abortProblem } from '../abort-problem.ts';
import { integerParam } from '../core/fields.ts';
import { checkReadOptions, readOptionFields } from '../kv/key-parameters.ts';
import { machineName, toResultField } from './call-fields.ts';

export const minVersionParam = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional();

export const queryNamesSchema = z.strictObject({ machine: machineName, query: machineName });
export const queryParametersSchema = z
  .strictObject({ ...readOptionFields, minVersion: minVersionParam })
  .superRefine(checkReadOptions);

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
