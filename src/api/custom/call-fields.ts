import { z } from 'zod';
import { customLimits, isMachineName, machineNameRule } from '../../machines/custom/limits.ts';
import { RequestProblem } from '../core/problem.ts';

/** The name of a custom state machine, or of one of its commands or queries. */
export const machineName = z
  .string({ error: 'expected a name' })
  .refine(isMachineName, { error: `expected ${machineNameRule}` });

/** Returns a call's input as JSON text. Throws `tooLarge`. */
export function toInputText(json: Uint8Array | undefined, fieldName: string): string | undefined {
  if (json === undefined) return undefined;
  if (json.length <= customLimits.inputBytes) return Buffer.from(json).toString();
  const detail = `${fieldName} has ${json.length} bytes; the limit is ${customLimits.inputBytes}`;
  throw new RequestProblem('tooLarge', detail, 'Split the data into several commands.');
}

/** Returns the `result` field of a response, which is absent if the function returned nothing. */
export const toResultField = (json: string | undefined): { readonly result?: unknown } =>
  json === undefined ? {} : { result: JSON.parse(json) };
